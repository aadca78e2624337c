package httpapi

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"apiproxy.internal/shared/config"
)

const (
	maxWait   = 60 * time.Second
	maxAuthor = 64  // characters
	maxReason = 256 // characters
)

// change is what a write says beside its body.
type change struct {
	author, reason string
	dryRun         bool
	wait           time.Duration // 0 = do not wait
}

// What follows is for the description of the API; read is what reads it. The names
// are exported because the library sees no others.

// ChangeHeaders are the fields that every write may have.
type ChangeHeaders struct {
	Author string `header:"X-Change-Author" doc:"The author of the change, for the history and the audit log; admin if absent." maxLength:"64"`
	Reason string `header:"X-Change-Reason" doc:"The reason for the change, for the history and the audit log." maxLength:"256"`
}

// PublishParams are what is taken by what leads to a new revision.
type PublishParams struct {
	ChangeHeaders
	DryRun bool   `query:"dry_run" doc:"Validate the change and return the diff without publishing it."`
	Wait   string `query:"wait" doc:"Wait up to this long (at most 60s) until every live node has applied or refused the revision, and has returned its excess share of a lowered limit." example:"5s"`
}

// read takes a change from a request. It reports every problem at once.
func (c *change) read(header http.Header, query url.Values) (problems []config.Problem) {
	bad := func(path, message, remedy string) {
		problems = append(problems, config.Problem{Path: path, Message: message, Remedy: remedy})
	}
	c.author = header.Get("X-Change-Author")
	if c.author == "" {
		c.author = "admin"
	} else if !isLine(c.author, maxAuthor) {
		c.author = ""
		bad("header.X-Change-Author", "is not a valid name", "use at most 64 printable characters")
	}
	if c.reason = header.Get("X-Change-Reason"); !isLine(c.reason, maxReason) {
		c.reason = ""
		bad("header.X-Change-Reason", "is not one line of text", "use at most 256 printable characters")
	}
	c.dryRun = query.Get("dry_run") == "true"
	for _, name := range []string{"dry_run", "all"} {
		if value := query.Get(name); query.Has(name) && value != "true" && value != "false" {
			bad("query."+name, "is neither true nor false", "write "+name+"=true, or leave it out")
		}
	}
	if query.Has("wait") {
		wait, err := time.ParseDuration(query.Get("wait"))
		if err != nil { // It may be spelled as in the configuration, such as 5sec.
			err = config.Decode([]byte(strconv.Quote(query.Get("wait"))), "", (*config.Duration)(&wait))
		}
		if err != nil || wait < 0 || wait > maxWait {
			bad("query.wait", "is not a duration from 0s to 60s", "write a number with a unit, such as wait=5s")
		} else {
			c.wait = wait
		}
	}
	return problems
}

// isLine reports whether text is at most limit characters that can be printed.
func isLine(text string, limit int) bool {
	return utf8.ValidString(text) && utf8.RuneCountInString(text) <= limit &&
		strings.IndexFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) < 0
}

func queryOf(r *http.Request) (url.Values, error) { return url.ParseQuery(r.URL.RawQuery) }
