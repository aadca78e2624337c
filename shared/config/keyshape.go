package config

import (
	"strings"
	"unicode"
)

// LooksLikeKey tells random text from a name or a path. Names consist of words, within which
// digits, capitals and small letters seldom alternate.
func LooksLikeKey(text string) bool {
	const (
		shortestKey     = 16
		longestWord     = 23
		maxAlternations = 3
	)
	if len(text) < shortestKey || strings.Contains(text, "/") {
		return false
	}
	isCapitals := text == strings.ToUpper(text)
	total := 0
	for word := range strings.FieldsFuncSeq(text, unicode.IsPunct) {
		if len(word) > longestWord {
			return true
		}
		// In a variable's name, such as WEB3_L2_E2E_KEY, short words often mix digits and capitals.
		if !isCapitals || len(word) >= shortestKey {
			total += alternations(word)
		}
	}
	return total > maxAlternations
}

// alternations counts where digits begin or end inside a word, or a capital follows a small letter.
func alternations(word string) (count int) {
	for i := 1; i < len(word); i++ {
		before := rune(word[i-1])
		current := rune(word[i])
		if unicode.IsDigit(before) != unicode.IsDigit(current) || (unicode.IsLower(before) && unicode.IsUpper(current)) {
			count++
		}
	}
	return count
}
