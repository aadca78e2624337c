package httpapi

import (
	"bytes"
	"net/http"
	"strings"

	"github.com/klauspost/compress/gzhttp"
)

// compressed applies gzip for clients that accept it. An encoder for zstd would hold more memory.
var compressed, _ = gzhttp.NewWrapper(gzhttp.EnableZstd(false)) // Only invalid options fail.

// serveStatus shows the cluster: to a browser, which asks for text/html, as a
// page, and to everybody else as JSON.
func (s *Server) serveStatus(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Vary", "Accept, Accept-Language")
	if s.options.Page != nil && wantsPage(r) {
		compressed(http.HandlerFunc(s.servePage)).ServeHTTP(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	var body bytes.Buffer
	if err := writeJSON(&body, s.options.Backend.Status()); err != nil {
		s.failPage(w, err)
		return
	}
	_, _ = w.Write(body.Bytes()) // the client has gone
}

func (s *Server) servePage(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", s.options.Page.CSP())
	// A language that was chosen on the page comes before those of the browser.
	languages := append([]string{r.URL.Query().Get("lang")}, r.Header.Values("Accept-Language")...)
	var body bytes.Buffer
	if err := s.options.Page.Render(&body, s.options.Backend.Status(), strings.Join(languages, ","), r.URL.Query().Get("filter")); err != nil {
		s.failPage(w, err)
		return
	}
	_, _ = w.Write(body.Bytes()) // the client has gone
}

func (s *Server) failPage(w http.ResponseWriter, err error) {
	s.options.Log.Error("the status could not be shown", "error", err.Error())
	refuse(http.StatusInternalServerError, "The status could not be shown; the log of the control plane says why.").write(w)
}

func wantsPage(r *http.Request) bool {
	switch r.URL.Query().Get("format") {
	case "json":
		return false
	case "html":
		return true
	}
	accept := strings.ToLower(strings.Join(r.Header.Values("Accept"), ","))
	return strings.Contains(accept, "text/html") && !strings.Contains(accept, "application/json")
}
