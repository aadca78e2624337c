package commands

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// gitPatternSyntax matches the characters that have a meaning in a line of .gitignore.
var gitPatternSyntax = regexp.MustCompile(`^[#!]|[*?\[\\]`)

// ignoreInGit adds a path to the .gitignore beside it. suffix is "/" for a directory.
func ignoreInGit(path, suffix string) error {
	file := filepath.Join(filepath.Dir(path), ".gitignore")
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	pattern := gitPatternSyntax.ReplaceAllString(filepath.Base(path), `\$0`) + suffix
	for line := range strings.Lines(string(text)) {
		if strings.TrimPrefix(strings.TrimRight(line, " \r\n"), "/") == pattern {
			return nil
		}
	}
	if len(text) > 0 && text[len(text)-1] != '\n' {
		pattern = "\n" + pattern
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(pattern + "\n")
	return errors.Join(err, f.Close())
}
