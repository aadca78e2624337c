package commands

import (
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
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
			if (isPlace && config.LooksLikeKey(text)) || hasMisplacedKey(inner) {
				return true
			}
		}
	}
	return false
}
