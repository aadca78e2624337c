package httpapi

import (
	"compress/gzip"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

func TestPageIsCompressedForClientsThatAcceptIt(t *testing.T) {
	s := start(t, func(o *Options) { o.Page = page{} })
	long := strings.Repeat("a", 1500) // The fake page repeats it. Short responses are not compressed.
	for _, path := range []string{"/status?format=html&lang=", "/status/assets/"} {
		for accepted, want := range map[string]string{"gzip, deflate, br, zstd": "gzip", "identity": "", "gzip;q=0": ""} {
			got := s.do(t, http.MethodGet, path+long, "", "Accept-Encoding: "+accepted)
			if got.header.Get("Content-Encoding") != want || !slices.Contains(got.header.Values("Vary"), "Accept-Encoding") {
				t.Fatalf("%s for %q: want the encoding %q and Vary, got %v", path, accepted, want, got.header)
			}
			var body io.Reader = strings.NewReader(got.body)
			if want != "" {
				unpacked, err := gzip.NewReader(body)
				if err != nil {
					t.Fatal(err)
				}
				body = unpacked
			}
			if text, err := io.ReadAll(body); err != nil || !strings.HasSuffix(string(text), long) {
				t.Errorf("%s for %q: %.80q, %v", path, accepted, text, err)
			}
		}
	}
}
