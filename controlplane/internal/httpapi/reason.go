package httpapi

import (
	"crypto/sha256"
	"net/url"
	"regexp"
	"strings"

	"apiproxy.internal/shared/config"
)

// People paste a leaked token into the reason for which they disable it, or purge a URL that has one.
// Such text is kept in the audit, the history and the status, which others read.

const redacted = "redacted"

var generatedToken = regexp.MustCompile(config.TokenPrefix + "[A-Z2-7]{26}")

// hideTokens masks generated tokens, those of this API, and those of callers whose hash is in the
// configuration. Only nodes know the tokens that come from a variable or a file.
func (s *Server) hideTokens(c *call, text string) string {
	if len(text) < config.MinSecret {
		return text
	}
	if c.knownTokens == nil {
		c.knownTokens = s.knownTokens(c)
	}
	words := strings.Split(hideGenerated(text), " ")
	for i, word := range words {
		words[i] = hideKnown(word, c.knownTokens)
	}
	return strings.Join(words, " ")
}

// hideGenerated masks the tokens that can be recognized by their form.
func hideGenerated(text string) string { return generatedToken.ReplaceAllString(text, redacted) }

func (s *Server) knownTokens(c *call) map[[sha256.Size]byte]bool {
	known := map[[sha256.Size]byte]bool{}
	for hash := range s.access.Load().tokens {
		known[hash] = true
	}
	if c.identity.Role == Nobody { // A stranger's request must not cost a parse of the configuration.
		return known
	}
	if doc := s.options.Backend.Cached(); doc != nil {
		for _, caller := range doc.Callers {
			for _, token := range caller.Tokens {
				hash, hashed := token.Hash()
				known[hash] = known[hash] || hashed
			}
		}
	}
	return known
}

// hideKnown masks the tokens in a word, in which punctuation may surround them, as in token="T".
func hideKnown(word string, known map[[sha256.Size]byte]bool) string {
	var masked strings.Builder
	for start := 0; start < len(word); {
		length := 0
		if start == 0 || !isAlphanumeric(word[start-1]) {
			length = leadingToken(word[start:], known)
		}
		if length > 0 {
			masked.WriteString(redacted)
		} else {
			masked.WriteByte(word[start])
		}
		start += max(length, 1)
	}
	return masked.String()
}

// maxToken bounds the search for a token's end, in bytes.
const maxToken = 256

// leadingToken is the length of the known token with which text begins, or 0. In a URL it may be escaped.
func leadingToken(text string, known map[[sha256.Size]byte]bool) int {
	for end := min(len(text), maxToken); end >= config.MinSecret; end-- {
		if end < len(text) && isAlphanumeric(text[end]) {
			continue
		}
		unescaped, _ := url.PathUnescape(text[:end])
		if known[sha256.Sum256([]byte(text[:end]))] || (unescaped != "" && known[sha256.Sum256([]byte(unescaped))]) {
			return end
		}
	}
	return 0
}

func isAlphanumeric(c byte) bool { return ('a' <= c|0x20 && c|0x20 <= 'z') || ('0' <= c && c <= '9') }
