package commands

import (
	"slices"
	"strings"
	"unicode"
)

// With one dollar too many, the shell puts a key where the name of its variable belongs. The
// configuration can be read without a token, so such a word must not reach the controller.

func misplacedKey() error {
	return misuse("the value looks like an API key, so nothing was sent; pass the name of its environment variable (without $) or the path of its file. " +
		"If the value really is a name or path, set it with apiproxy config edit")
}

// hasMisplacedKey searches the *_env and *_file fields of decoded JSON.
func hasMisplacedKey(value any) bool {
	switch value := value.(type) {
	case []any:
		return slices.ContainsFunc(value, hasMisplacedKey)
	case map[string]any:
		for field, inner := range value {
			text, _ := inner.(string)
			isPlace := strings.HasSuffix(field, "_env") || strings.HasSuffix(field, "_file")
			if isPlace && looksLikeKey(text) || hasMisplacedKey(inner) {
				return true
			}
		}
	}
	return false
}

// isKeyInPath is for the parts of a URL, as providers such as Alchemy show it. A host may be random too.
func isKeyInPath(part string) bool { return !strings.ContainsAny(part, ".:") && looksLikeKey(part) }

// looksLikeKey tells random text from a name or a path. Names consist of words, within which
// digits, capitals and small letters seldom alternate.
func looksLikeKey(text string) bool {
	const (
		shortestKey = 16
		longestWord = 23
		mostChanges = 3
	)
	if len(text) < shortestKey || strings.Contains(text, "/") {
		return false
	}
	isCapitals := text == strings.ToUpper(text)
	changes := 0
	for word := range strings.FieldsFuncSeq(text, unicode.IsPunct) {
		if len(word) > longestWord {
			return true
		}
		if !isCapitals || len(word) >= shortestKey { // WEB3_L2_E2E_KEY is a name.
			changes += alternations(word)
		}
	}
	return changes > mostChanges
}

// alternations counts where digits begin or end inside a word, or a capital follows a small letter.
func alternations(word string) (count int) {
	for i := 1; i < len(word); i++ {
		before := rune(word[i-1])
		current := rune(word[i])
		if unicode.IsDigit(before) != unicode.IsDigit(current) || unicode.IsLower(before) && unicode.IsUpper(current) {
			count++
		}
	}
	return count
}
