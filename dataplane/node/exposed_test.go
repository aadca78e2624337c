package node

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestExposedWarnsOnce(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		listen, text string
		want         int
	}{
		{":8080", "{}", 1},
		{"192.0.2.1:8080", "{}", 1},
		{"127.0.0.1:8080", "{}", 0},
		{"[::1]:8080", "{}", 0},
		{"localhost:8080", "{}", 0},
		{":8080", "proxy: {allowed_ips: [10.0.0.0/8]}", 0},
		{":8080", "callers: {job: {addresses: [10.0.0.0/8]}}", 1},
		{":8080", "callers: {job: {addresses: [10.0.0.0/8]}}\nproxy: {unknown_callers: refuse}", 0},
	} {
		doc, _, err := config.Parse([]byte(row.text))
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		n := &Node{options: Options{Listen: row.listen}, log: slog.New(slog.NewTextHandler(&log, nil))}
		n.warnExposed(doc)
		n.warnExposed(doc)
		if strings.Count(log.String(), "WARN") != row.want {
			t.Errorf("%+v: %s", row, &log)
		}
	}
}

func TestExposures(t *testing.T) {
	t.Parallel()
	const refusing = "callers: {job: {addresses: [10.0.0.0/8]}}\nproxy: {unknown_callers: refuse, cors: {origins: []}}"
	for _, row := range []struct {
		options Options
		text    string
		want    []string
	}{
		{Options{Listen: ":8080"}, "{}", []string{"proxy_open", "status_open", "web_pages_allowed"}},
		{Options{Listen: ":8080"}, refusing, []string{"status_open"}},
		{Options{Listen: ":8080", AdminListen: "127.0.0.1:8081"}, refusing, nil},
		{Options{Listen: "127.0.0.1:8080", RefuseWebPages: true}, "{}", nil},
		{Options{Listen: ":8080", BalancerAddress: "127.0.0.1", RefuseWebPages: true}, "{}", nil},
		{Options{Listen: ":8080", BalancerAddress: "0.0.0.0", RefuseWebPages: true}, "{}", []string{"proxy_open"}},
	} {
		doc, _, err := config.Parse([]byte(row.text))
		if err != nil {
			t.Fatal(err)
		}
		if got := row.options.exposures(doc); !slices.Equal(got, row.want) {
			t.Errorf("%+v with %s: got %v, want %v", row.options, row.text, got, row.want)
		}
	}
}
