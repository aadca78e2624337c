package tracing

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"unicode"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

// Headers are sent with every batch of spans. Their values are secrets.
type Headers struct{ lines string }

// ReadHeaders reads OpenTelemetry's variables: name=value pairs, separated by commas, with
// percent-encoded values. The one for traces replaces the general one. An error names the
// position of the entry, never its text.
func ReadHeaders(lookup func(string) (string, bool)) (Headers, error) {
	variable := "OTEL_EXPORTER_OTLP_TRACES_HEADERS"
	text, _ := lookup(variable)
	if text == "" {
		variable = "OTEL_EXPORTER_OTLP_HEADERS"
		text, _ = lookup(variable)
	}
	var lines strings.Builder
	for i, entry := range strings.Split(text, ",") {
		if strings.TrimSpace(entry) == "" {
			continue
		}
		line, err := headerLine(entry)
		if err != nil {
			return Headers{}, fmt.Errorf("%s, entry %d: %w", variable, i+1, err)
		}
		lines.WriteString(line)
	}
	return Headers{lines.String()}, nil
}

func headerLine(entry string) (string, error) {
	name, encoded, found := strings.Cut(entry, "=")
	name = strings.TrimSpace(name)
	if !found || name == "" || !http1.IsToken([]byte(name)) {
		return "", errors.New("write name=value, and a comma in a value as %2C")
	}
	switch strings.ToLower(name) {
	case "host", "connection", "content-type", "content-length", "content-encoding", "transfer-encoding":
		return "", errors.New("this header is reserved for the exporter; remove it")
	}
	value, err := url.PathUnescape(strings.TrimSpace(encoded))
	if err != nil {
		return "", errors.New("write a percent sign in a value as %25")
	}
	if strings.ContainsFunc(value, unicode.IsControl) {
		return "", errors.New("the value has a control character; remove it")
	}
	return name + ": " + value + "\r\n", nil
}
