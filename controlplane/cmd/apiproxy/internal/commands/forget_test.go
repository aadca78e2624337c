package commands

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"sync"
	"testing"

	"apiproxy.internal/shared/status"
)

func TestForgetNamesSeveralNodes(t *testing.T) {
	doc := status.Document{
		Nodes: []status.Node{
			{ID: "live", State: status.Live}, {ID: "slow", State: status.Suspect},
			{ID: "gone", State: status.Gone}, {ID: "left", State: status.Gone, Left: true},
		},
		Withheld: []status.Withheld{{Node: "gone", Units: 5}, {Node: "unlisted", Units: 5}, {Node: "slow", Rate: 1}},
	}
	for words, row := range map[string]struct {
		asked  []string
		isDone bool
	}{
		"--gone":        {[]string{"gone", "unlisted"}, true},
		"gone unlisted": {[]string{"gone", "unlisted"}, true},
		"live gone":     {[]string{"live", "gone"}, false},
		"--gone gone":   {nil, false},
		"":              {nil, false},
	} {
		var mu sync.Mutex
		var asked []string
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if r.Method == http.MethodGet {
				json.NewEncoder(w).Encode(doc)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			id := path.Base(r.URL.Path)
			asked = append(asked, id)
			if id == "live" {
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusConflict)
				fmt.Fprint(w, `{"status":409,"detail":"the node is reporting right now"}`)
				return
			}
			fmt.Fprintf(w, `{"id":%q,"state":"gone"}`, id)
		}))
		code, _, problems := newShell(t).run("--server " + server.URL + " nodes forget " + words)
		server.Close()
		if (code == Done) != row.isDone || !slices.Equal(asked, row.asked) {
			t.Errorf("%q: exit %v after %v: %s", words, code, asked, problems)
		}
	}
}
