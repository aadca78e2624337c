package credential

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"
)

const pieceSecret = "canary/key+1234"

func TestSecretIsFoundAcrossEveryCut(t *testing.T) {
	m := NewMask(nil, pieceSecret)
	var allEscaped string
	for _, c := range pieceSecret {
		allEscaped += fmt.Sprintf(`\u%04x`, c)
	}
	for _, spelling := range []string{
		pieceSecret, strings.ReplaceAll(pieceSecret, "/", `\/`), url.QueryEscape(url.QueryEscape(pieceSecret)),
		url.QueryEscape(url.QueryEscape(allEscaped)), base64.StdEncoding.EncodeToString([]byte(pieceSecret)),
	} {
		text := strings.Repeat("a", 300) + "=" + spelling + "&page=2"
		hidden, blanked := strings.Replace(text, spelling, "redacted", 1), strings.Replace(text, spelling, strings.Repeat("x", len(spelling)), 1)
		for at := range len(text) {
			cut := func() io.Reader { return io.MultiReader(strings.NewReader(text[:at]), strings.NewReader(text[at:])) }
			if got, err := io.ReadAll(m.HidingReader(cut())); string(got) != hidden || err != nil {
				t.Fatalf("%s, hidden at %d: %q, %v", spelling, at, got, err)
			}
			if got, err := io.ReadAll(iotest.OneByteReader(m.BlankingReader(cut()))); string(got) != blanked || err != nil {
				t.Fatalf("%s, blanked at %d: %q, %v", spelling, at, got, err)
			}
			if leaks, err := m.LeaksFrom(cut()); !leaks || err != nil {
				t.Fatalf("%s is not found with a cut at %d: %v", spelling, at, err)
			}
		}
	}
}

func TestTextThatBreaksOffShowsNoPartOfASecret(t *testing.T) {
	text := io.MultiReader(strings.NewReader("key="+pieceSecret[:12]), iotest.ErrReader(io.ErrUnexpectedEOF))
	got, err := io.ReadAll(NewMask(nil, pieceSecret).HidingReader(text))
	if string(got) != "key=" || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestLongTextIsHiddenInPieces(t *testing.T) {
	text := strings.Repeat("row "+pieceSecret+"\n", maxLocated/10)
	if got := NewMask(nil, pieceSecret).Hide([]byte(text)); string(got) != strings.ReplaceAll(text, pieceSecret, "redacted") {
		t.Errorf("%d bytes, with %d secrets", len(got), strings.Count(string(got), pieceSecret))
	}
}

func TestOnlyThePossibleBeginningOfASecretWaits(t *testing.T) {
	m := NewMask(nil, pieceSecret, "two words", "😀 smile")
	for _, row := range []struct{ passed, held string }{
		{" ", ""}, {"12", ""}, {"345", ""}, {"face", ""}, {"\x00\x03key", ""}, {"canary/kex", ""}, {"%22", ""}, {`\/`, ""},
		{"a", "c"}, {"can", "canary/"}, {"a ", "two "}, {"a", "Y2Fu"},
		{"12", "%"}, {"a", `\u00`}, {"a", "canary%2"}, {"a", "canary%252"}, {"a", `%63anary\\\`}, {"a", `\ud83d`}, {"a", `\ud83d\ude`},
	} {
		got, _ := io.ReadAll(m.HidingReader(io.MultiReader(strings.NewReader(row.passed+row.held), iotest.ErrReader(io.ErrNoProgress))))
		if string(got) != row.passed {
			t.Errorf("of %q, %q has passed, want %q", row.passed+row.held, got, row.passed)
		}
	}
}
