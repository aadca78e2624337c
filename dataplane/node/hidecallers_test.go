package node

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestHideCallerMetrics(t *testing.T) {
	for _, row := range []struct {
		hide  bool
		admin string
		shown bool
	}{{false, "", true}, {true, "", false}, {true, "127.0.0.1:0", true}} {
		b := start(t, func(o *Options) {
			o.HideCallerMetrics, o.AdminListen = row.hide, row.admin
			o.Source = func() (*config.Document, []config.Problem, string, error) {
				doc, warnings, err := config.Parse([]byte(`
providers: {up: {upstream: "http://127.0.0.1:1", retry: {times: 0}}}
proxy: {unknown_callers: allow}
callers: {payroll: {addresses: [127.0.0.0/8], budgets: {up: {second: {limit: 100, per: 1s}}}}}`))
				return doc, warnings, "test", err
			}
		})
		b.get("/up/x")
		for _, path := range []string{"/metrics", "/status"} {
			url := b.url(path)
			if row.admin != "" {
				url = "http://" + b.AdminAddr().String() + path
			}
			response, body := b.do("GET", url)
			if response.StatusCode != 200 || strings.Contains(body, "payroll") != row.shown {
				t.Errorf("%+v, %s: %d %.200s", row, path, response.StatusCode, body)
			}
		}
	}
}
