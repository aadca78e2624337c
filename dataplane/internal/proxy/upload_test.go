package proxy

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestUploadGoesOnWithoutAToken(t *testing.T) {
	const session = "/upload/v1beta/files?upload_id=7&upload_protocol=resumable"
	b := newCachedBench(t, func(doc *config.Document) {
		withPreset(t, "gemini")(doc)
		withCallers(doc)
	})
	b.answer(says(200, "X-Goog-Upload-URL: http://"+b.upstream.addr+session, ""))
	started, _ := b.do(request("POST /api/upload/v1beta/files", "X-Goog-Api-Key: "+shopToken))
	signed := strings.TrimPrefix(started.Header.Get("X-Goog-Upload-URL"), "http://proxy")
	if !strings.HasPrefix(signed, "/api"+session) || showsToken(signed) {
		t.Fatalf("the address is %s", signed)
	}
	hash := func(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }
	b.answer(okReply)
	for i, row := range []struct{ what, target, field, caller string }{
		{"as Python sends it", signed, "Accept: */*", "shop"},
		{"with a token", signed, "X-Goog-Api-Key: " + jobToken, "job"},
		{"unsigned", "/api" + session, "Accept: */*", ""},
		{"another upload", strings.Replace(signed, "id=7", "id=8", 1), "Accept: */*", ""},
		{"another path", strings.Replace(signed, "/files", "/models", 1), "Accept: */*", ""},
		{"another caller", strings.Replace(signed, hash(shopToken), hash(jobToken), 1), "Accept: */*", ""},
		{"a further parameter", signed + "&a=1", "Accept: */*", ""},
		{"cut short", signed[:len(signed)-2], "Accept: */*", ""},
	} {
		response, _ := b.do(request("POST "+row.target, row.field))
		line := b.lines(i + 2)[i+1]
		switch {
		case row.caller == "" && response.StatusCode == 401:
		case row.caller != "" && strings.Contains(line, `"caller":"`+row.caller+`"`) && strings.HasPrefix(*b.last.Load(), "POST "+session+" "):
		default:
			t.Errorf("%s: %s after %s", row.what, line, *b.last.Load())
		}
	}
}
