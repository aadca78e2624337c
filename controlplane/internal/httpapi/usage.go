package httpapi

import (
	"bytes"
	"encoding/csv"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/config"
)

// Usage is what was used of accounts from one day to another, both included.
type Usage struct {
	From string      `json:"from" format:"date" doc:"The first day. All dates are in UTC."`
	To   string      `json:"to" format:"date"`
	By   string      `json:"by"`
	Rows []usage.Row `json:"rows" nullable:"false"`
}

var usageWays = []string{usage.ByDay, usage.ByProvider, usage.ByAccount, usage.ByCost, usage.ByCaller}

// readUsage reads the query. Without from it is about the 30 days up to to, or up to today.
func readUsage(r *http.Request, now time.Time) (u Usage, asCSV bool, problems []config.Problem) {
	query := r.URL.Query()
	word := func(name, otherwise string, known ...string) string {
		value := query.Get(name)
		if value != "" && !slices.Contains(known, value) {
			problems = append(problems, config.Problem{Path: name, Message: strconv.Quote(value) + " is not known", Remedy: "use " + strings.Join(known, ", ")})
		}
		if value == "" {
			return otherwise
		}
		return value
	}
	date := func(name string, otherwise time.Time) string {
		value := query.Get(name)
		if value == "" {
			return usage.Date(otherwise)
		}
		if _, err := time.Parse(time.DateOnly, value); err != nil {
			problems = append(problems, config.Problem{Path: name, Message: strconv.Quote(value) + " is not a date", Remedy: "write it as " + usage.Date(now)})
		}
		return value
	}
	u = Usage{By: word("by", usage.ByDay, usageWays...), To: date("to", now)}
	last, err := time.Parse(time.DateOnly, u.To)
	if err != nil || last.After(now) {
		last = now
	}
	u.From = date("from", last.AddDate(0, 0, -29))
	if u.By == usage.ByCost && query.Get("caller") != "" {
		problems = append(problems, config.Problem{Path: "caller", Message: "cannot be combined with by=cost: rules are not counted by caller", Remedy: "leave one of them out"})
	}
	asCSV = word("format", "json", "json", "csv") == "csv"
	if problems == nil && u.From > u.To {
		problems = append(problems, config.Problem{Path: "from", Message: "is later than to", Remedy: "swap them"})
	}
	return u, asCSV, problems
}

func (s *Server) serveUsage(w http.ResponseWriter, r *http.Request) {
	u, asCSV, problems := readUsage(r, time.Now())
	if problems != nil {
		invalid(problems...).to(r).write(w)
		return
	}
	var err error
	q := usage.Query{By: u.By, From: u.From, To: u.To, Provider: r.URL.Query().Get("provider"), Caller: r.URL.Query().Get("caller")}
	if u.Rows, err = s.options.Backend.Usage(r.Context(), q); err != nil {
		answer, _ := answerTo(err)
		s.options.Log.Warn("the usage of accounts could not be read", "error", err.Error())
		answer.to(r).write(w)
		return
	}
	var body bytes.Buffer
	if asCSV {
		w.Header().Set("Content-Type", "text/csv; charset=utf-8")
		_ = csv.NewWriter(&body).WriteAll(usage.CSV(u.By, u.Rows)) // a buffer takes all
	} else {
		w.Header().Set("Content-Type", "application/json")
		_ = writeJSON(&body, u) // all of it can be encoded
	}
	_, _ = w.Write(body.Bytes()) // the client has gone
}

func (s *Server) registerUsage(a *api) {
	text := &huma.Schema{Type: huma.TypeString}
	parameter := func(name, doc string, schema *huma.Schema) *huma.Param {
		return &huma.Param{Name: name, In: "query", Description: doc, Schema: schema}
	}
	words := func(words ...string) *huma.Schema {
		schema := &huma.Schema{Type: huma.TypeString}
		for _, word := range words {
			schema.Enum = append(schema.Enum, word)
		}
		return schema
	}
	day := &huma.Schema{Type: huma.TypeString, Format: "date"}
	op := a.operation("get-usage", "GET /api/v1/usage", "accounts", "Get usage for up to the last 400 days, by day, provider, account, cost rule or caller", http.StatusBadRequest, http.StatusServiceUnavailable)
	op.Parameters = []*huma.Param{
		parameter("by", "How to group the results. Defaults to day.", words(usageWays...)),
		parameter("from", "The start date (UTC). Defaults to 29 days before the end date.", day),
		parameter("to", "The end date, inclusive. Defaults to today.", day),
		parameter("provider", "Filter by provider.", text),
		parameter("caller", "Filter by caller. Cannot be combined with by=cost.", text),
		parameter("format", "The response format. Defaults to json.", words("json", "csv")),
	}
	a.handleRaw(op, s.serveUsage, map[string]*huma.Schema{"application/json": a.schemaOf(reflect.TypeFor[Usage]()), "text/csv": text})
}
