package redistier

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/cache/tier/tiertest"
)

// The Enterprise clustering policy looks like a single server. MGET may span slots; a script may not.
func TestEnterpriseClustering(t *testing.T) {
	t.Parallel()
	r := withUser(t)
	front, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer front.Close()
	go func() {
		for {
			client, err := front.Accept()
			if err != nil {
				return
			}
			go relayWithSlots(client, r.address())
		}
	}()
	o := options(r)
	o.Host = front.Addr().String()
	tiertest.Contract(t, o.opened)
}

// relayWithSlots passes commands on, but replaces a script that spans slots with one that fails.
func relayWithSlots(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	go io.Copy(client, server)
	in := bufio.NewReader(client)
	for {
		words, err := readCommand(in)
		if err != nil {
			return
		}
		if spansSlots(words) {
			words = []string{"EVAL", `return redis.error_reply("CROSSSLOT Keys in request don't hash to the same slot")`, "0"}
		}
		command := fmt.Appendf(nil, "*%d\r\n", len(words))
		for _, word := range words {
			command = fmt.Appendf(command, "$%d\r\n%s\r\n", len(word), word)
		}
		server.Write(command)
	}
}

func readCommand(in *bufio.Reader) (words []string, err error) {
	var count, size int
	if _, err := fmt.Fscanf(in, "*%d\n", &count); err != nil {
		return nil, err
	}
	for range count {
		if _, err := fmt.Fscanf(in, "$%d\n", &size); err != nil {
			return nil, err
		}
		word := make([]byte, size+len("\r\n"))
		if _, err := io.ReadFull(in, word); err != nil {
			return nil, err
		}
		words = append(words, string(word[:size]))
	}
	return words, nil
}

var hashTag = regexp.MustCompile(`^[^{]*\{([^}]+)\}.*$`)

func spansSlots(words []string) bool {
	if !strings.HasPrefix(words[0], "EVAL") {
		return false
	}
	count, _ := strconv.Atoi(words[2])
	slots := map[string]bool{}
	for _, key := range words[3 : 3+count] {
		slots[hashTag.ReplaceAllString(key, "$1")] = true
	}
	return len(slots) > 1
}
