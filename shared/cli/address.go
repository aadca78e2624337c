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
	remedy := "use HOST:PORT, such as 127.0.0.1:8080, or :8080 for all interfaces"
	if bare, notBare := strconv.ParseUint(addr, 10, 16); notBare == nil {
		remedy = fmt.Sprintf("use :%d for all interfaces, or 127.0.0.1:%d for localhost only", bare, bare)
	} else if host == "*" && notNumber == nil {
		remedy = fmt.Sprintf("use :%d for all interfaces", number)
	}
	return fmt.Errorf("--%s %q is not a valid listen address; %s", flagName, addr, remedy)
}

var errURLs = errors.New("use nats://HOST:4222, or a comma-separated list; in a user name or password, use %2F for /, %3A for :, %40 for @ and %20 for a space")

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
			return fmt.Errorf("--%s: URL %d is invalid; %w", flagName, i+1, errURLs)
		}
	}
	return nil
}
