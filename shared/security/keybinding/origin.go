package keybinding

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// origin is a destination. In a list of hosts, a host that begins with "*." stands for all names
// below the rest.
type origin struct{ scheme, host, port string }

var (
	// nowhere is the destination of a secret that is read but not sent.
	nowhere = origin{}
	// invalid is the origin of a text that is no URL. No list contains it.
	invalid = origin{scheme: "invalid"}

	defaultPorts = map[string]string{"http": "80", "https": "443"}
	// handshakeSchemes are the schemes by which WebSockets are opened.
	handshakeSchemes = map[string]string{"ws": "http", "wss": "https"}
)

// originOf takes a URL, or a host, which means https.
func originOf(text string) origin {
	if !strings.Contains(text, "//") {
		text = "https://" + text
	}
	text, _, _ = strings.Cut(text, "?")
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" {
		return invalid
	}
	scheme := cmp.Or(handshakeSchemes[u.Scheme], u.Scheme)
	if defaultPorts[scheme] == "" {
		return invalid
	}
	return origin{scheme, strings.ToLower(u.Hostname()), cmp.Or(u.Port(), defaultPorts[scheme])}
}

func (o origin) address() string { return net.JoinHostPort(o.host, o.port) }

// String is the shortest entry for a list of hosts.
func (o origin) String() string {
	text := strings.TrimSuffix(o.address(), ":"+defaultPorts[o.scheme])
	if o.scheme == "https" {
		return text
	}
	return o.scheme + "://" + text
}

type origins []origin

// parseOrigins reads entries between commas, blanks or line ends. A "#" begins a comment, so that a
// host that was commented out is not permitted.
func parseOrigins(text string) (all origins) {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		for entry := range strings.FieldsFuncSeq(line, isSeparator) {
			all = append(all, originOf(entry))
		}
	}
	return all
}

func isSeparator(c rune) bool { return c == ',' || unicode.IsSpace(c) }

func (list origins) contain(o origin) bool {
	return slices.ContainsFunc(list, func(entry origin) bool {
		if domain, isWildcard := strings.CutPrefix(entry.host, "*."); isWildcard {
			return entry.scheme == o.scheme && entry.port == o.port && domain != "" && strings.HasSuffix(o.host, "."+domain)
		}
		return entry == o && o != invalid
	})
}

// String is the text of a list of hosts.
func (list origins) String() string {
	entries := make([]string, len(list))
	for i, o := range list {
		entries[i] = o.String()
	}
	return strings.Join(entries, ",")
}
