package cli

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// CheckListen says how to write the address of a flag that names one to listen on;
// nil if it can be used, or is empty.
func CheckListen(flagName, addr string) error {
	if addr == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(addr)
	number, notNumber := strconv.ParseUint(port, 10, 16)
	if err == nil && notNumber == nil && host != "*" && !strings.Contains(host, "/") {
		return nil
	}
	remedy := "write HOST:PORT, such as 127.0.0.1:8080, or :8080 for all addresses"
	if bare, notBare := strconv.ParseUint(addr, 10, 16); notBare == nil {
		remedy = fmt.Sprintf("write :%d for all addresses, or 127.0.0.1:%d for this machine alone", bare, bare)
	} else if host == "*" && notNumber == nil {
		remedy = fmt.Sprintf("write :%d for all addresses", number)
	}
	return fmt.Errorf("--%s %q is not an address to listen on; %s", flagName, addr, remedy)
}

var errURLs = errors.New("write nats://HOST:4222, several separated by commas; in a name or password write %2F for /, %3A for :, %40 for @ and %20 for a blank")

// WarnEmptyURL warns of an empty entry among the URLs of a flag, which the NATS client skips:
// it may be a variable that was not set.
func WarnEmptyURL(w io.Writer, flagName, urls string) {
	for i, text := range strings.Split(urls, ",") {
		if urls != "" && strings.TrimSpace(text) == "" {
			fmt.Fprintf(w, "warning: --%s: URL %d is empty and is ignored; remove the extra comma\n", flagName, i+1)
		}
	}
}

// CheckURLs says how to write the URLs of a flag, separated by commas. It shows none of
// them: a URL may hold a password.
func CheckURLs(flagName, urls string) error {
	if urls == "" {
		return nil
	}
	for i, text := range strings.Split(urls, ",") {
		text = strings.TrimSpace(text)
		if text == "" && strings.Trim(urls, ", \t") != "" {
			continue // see WarnEmptyURL
		}
		if !strings.Contains(text, "://") {
			text = "nats://" + text
		}
		if u, err := url.Parse(text); err != nil || u.Hostname() == "" {
			return fmt.Errorf("--%s: URL %d cannot be read; %w", flagName, i+1, errURLs)
		}
	}
	return nil
}
