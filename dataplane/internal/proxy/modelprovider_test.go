package proxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"
)

// choose is a random number below n.
func (m *model) choose(n int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.choices.IntN(n)
}

// fault is one of the provider's failures, or none.
func (m *model) fault(kinds ...string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.healthy || m.choices.IntN(100) >= m.faults {
		return ""
	}
	return kinds[m.choices.IntN(len(kinds))]
}

func (m *model) work() { time.Sleep(time.Duration(m.choose(4)*m.choose(15)) * time.Millisecond) } // virtual

// dial connects to the provider, if it wants.
func (m *model) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	switch m.fault("", "", "", "", "refused", "silent") {
	case "refused":
		return nil, syscall.ECONNREFUSED
	case "silent":
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return m.provider.dial(ctx, network, addr)
}

// serve is the provider's end of a connection.
func (m *model) serve(c net.Conn) {
	r := bufio.NewReader(c)
	for {
		request, err := readRequest(r)
		if err != nil || !m.answer(c, request) {
			return
		}
	}
}

// answer is the provider's. It returns false to close the connection.
func (m *model) answer(c net.Conn, request string) bool {
	m.work()
	fault := m.fault("503", "503", "none", "silent", "cut")
	var text string
	switch {
	case strings.HasPrefix(request, "PUT"):
		text = m.change(request, fault)
	case strings.HasPrefix(request, "POST"):
		text = m.call(request)
	default:
		text = m.give(request)
	}
	m.work()
	switch fault {
	case "503":
		text = errorReply
	case "none":
		return false
	case "silent":
		time.Sleep(2 * time.Second) // virtual, longer than anybody waits
		return false
	case "cut":
		text = text[:len(text)-1]
	}
	if strings.HasPrefix(request, "HEAD") {
		text, _, _ = strings.Cut(text, "\r\n\r\n")
		text += "\r\n\r\n"
	}
	_, err := io.WriteString(c, text)
	return err == nil && fault != "cut"
}

func fieldOf(request, name string) string {
	_, value, _ := strings.Cut(request, "\r\n"+name+": ")
	value, _, _ = strings.Cut(value, "\r\n")
	return value
}

func resourceOf(request string) (n int) {
	_, _ = fmt.Sscanf(request[strings.Index(request, "/r"):], "/r%d", &n)
	return n
}

// change may happen although its answer is a failure, or is lost.
func (m *model) change(request, fault string) string {
	n := resourceOf(request)
	if fault == "503" && m.choose(2) == 0 {
		return errorReply
	}
	version := m.truth[n].Add(1)
	if fault == "" {
		// The node forgets its copies before it passes this on. That it was
		// acknowledged counts for those who ask after that.
		return reply("200 OK", "", fmt.Sprint("X-Version: ", version))
	}
	return errorReply
}

// call answers each call with the version of what the calls are about.
func (m *model) call(request string) string {
	version := m.truth[calledResource].Load()
	body := bodyOf(request)
	var answers []string
	for one := range strings.SplitSeq(strings.Trim(body, "[]"), "},{") {
		id, isCall := strings.CutPrefix(strings.Trim(one, "{}"), `"jsonrpc":"2.0","id":`)
		id, what, _ := strings.Cut(id, `,"method":"`)
		if isCall {
			answers = append(answers, fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":"%s %d"}`, id, strings.TrimSuffix(what, `"`), version))
		}
	}
	if strings.HasPrefix(body, "[") {
		return reply("200 OK", batch(answers...), jsonType)
	}
	return reply("200 OK", strings.Join(answers, ""), jsonType)
}

// give answers with a version of the resource, in one of many forms.
func (m *model) give(request string) string {
	n := resourceOf(request)
	token := fmt.Sprintf("r%d-%s-%s-%d", n, fieldOf(request, "Accept"), fieldOf(request, "User-Agent"), m.truth[n].Load())
	fields := []string{`ETag: "` + token + `"`, "Vary: Accept"}
	if m.vary {
		fields[1] += ", User-Agent"
	}
	if strings.Contains(fieldOf(request, "If-None-Match"), `"`+token+`"`) {
		return "HTTP/1.1 304 Not Modified\r\n" + strings.Join(fields, "\r\n") + "\r\n\r\n"
	}
	switch m.choose(8) {
	case 0:
		fields[0], fields = `ETag: "`+token+"@"+fieldOf(request, "baggage")+`"`, append(fields, "Cache-Control: private")
		token += "@" + fieldOf(request, "baggage")
	case 1:
		fields = append(fields, "Cache-Control: max-age=0")
	case 2, 3:
		fields = append(fields, "Cache-Control: max-age=1, stale-while-revalidate=60")
	case 4:
		fields = append(fields, "Cache-Control: max-age=1, stale-if-error=60")
	}
	switch m.choose(8) {
	case 0:
		return reply("200 OK", token+strings.Repeat(" ", 100<<10), fields...)
	case 1:
		return reply("200 OK", token+strings.Repeat(" ", 300<<10), fields...)
	case 2, 3:
		return fmt.Sprintf("HTTP/1.1 200 OK\r\n%s\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", strings.Join(fields, "\r\n"), len(token), token)
	}
	return reply("200 OK", token, fields...)
}
