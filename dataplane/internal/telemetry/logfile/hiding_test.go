package logfile

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestHiding(t *testing.T) {
	var out strings.Builder
	hide := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("secret"), []byte("-")) }
	log := slog.New(Hiding(slog.NewJSONHandler(&out, nil), hide))
	log = log.With("a", "secret a").WithGroup("g").With("n", 7)
	log.Info("a secret", "s", "the secret", "e", errors.New("no secret"), "g", slog.GroupValue(slog.String("x", "secret x")), "list", []string{"secret"}, "ok", true)
	if got := out.String(); strings.Contains(got, "secret") || !strings.Contains(got, `"msg":"a -","a":"- a","g":{"n":7,"s":"the -","e":"no -","g":{"x":"- x"},"list":"[-]","ok":true}}`) {
		t.Error(got)
	}
}
