package clients

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-github/v93/github"
)

// gitHubQuota sends the counters of a resource. All resources use the same field names.
func gitHubQuota(resource string, limit int64, period time.Duration, next http.Handler) http.Handler {
	var used atomic.Int64
	reset := time.Now().Add(period).Unix()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "private, max-age=60, s-maxage=60")
		w.Header().Set("X-Ratelimit-Resource", resource)
		for name, n := range map[string]int64{"Limit": limit, "Remaining": limit - used.Add(1), "Reset": reset} {
			w.Header().Set("X-Ratelimit-"+name, strconv.FormatInt(n, 10))
		}
		next.ServeHTTP(w, r)
	})
}

func gitHubClients(t *testing.T) pair[*github.Client] {
	t.Helper()
	core, mux := http.NewServeMux(), http.NewServeMux()
	core.HandleFunc("/repos/o/renamed", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "http://"+r.Host+"/repositories/1")
		w.WriteHeader(http.StatusMovedPermanently)
	})
	core.HandleFunc("/repositories/1", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"id":1}`) })
	core.HandleFunc("/repos/o/r/tags", func(w http.ResponseWriter, r *http.Request) {
		page, _ := strconv.Atoi(r.URL.Query().Get("page"))
		if page < 3 {
			w.Header().Set("Link", fmt.Sprintf(`<http://%s?page=%d>; rel="next", <http://%[1]s?page=3>; rel="last"`, r.Host+r.URL.Path, page+1))
		}
		_, _ = fmt.Fprintf(w, `[{"name":"v%d"}]`, page)
	})
	mux.Handle("/", gitHubQuota("core", 5000, time.Hour, core))
	mux.Handle("/search/", gitHubQuota("search", 30, time.Minute, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"total_count":1,"items":[{"id":1}]}`)
	})))
	upstream := serve(t, withBearer(mux))
	direct, err := github.NewClient(github.WithURLs(new(upstream+"/"), nil), github.WithAuthToken(providerKey))
	check(t, err)
	proxied, err := github.NewClient(github.WithURLs(new(startNode(t, "github-token", upstream)), nil))
	check(t, err)
	return pair[*github.Client]{direct, proxied}
}

func TestGitHubPagination(t *testing.T) {
	equal(t, "tags", gitHubClients(t).agree(t, "tags", func(c *github.Client) (any, error) {
		var all []*github.RepositoryTag
		for page := 1; page != 0; {
			tags, resp, err := c.Repositories.ListTags(t.Context(), "o", "r", &github.ListOptions{Page: page})
			if err != nil {
				return nil, err
			}
			all, page = append(all, tags...), resp.NextPage
			if link := resp.Header.Get("Link"); page != 0 && strings.Count(link, "<"+c.BaseURL()+"repos/") != 2 {
				t.Errorf("Link %s leaves %s", link, c.BaseURL())
			}
		}
		return all, nil
	}), `[{"name":"v1"},{"name":"v2"},{"name":"v3"}]`)
}

func TestGitHubRenamedRepository(t *testing.T) {
	equal(t, "repository", gitHubClients(t).agree(t, "repository", func(c *github.Client) (any, error) {
		repo, _, err := c.Repositories.Get(t.Context(), "o", "renamed")
		return repo, err
	}), `{"id":1}`)
}

func TestGitHubSearchHasItsOwnQuota(t *testing.T) {
	p := gitHubClients(t)
	p.agree(t, "search", func(c *github.Client) (any, error) {
		found, _, err := c.Search.Repositories(t.Context(), "proxy", nil)
		return found, err
	})
	for i := range 60 {
		<-time.After(100 * time.Millisecond) // within GitHub's secondary limit
		if _, _, err := p.proxied.Repositories.GetByID(t.Context(), 1); err != nil {
			t.Fatalf("request %d: %v", i, err)
		}
	}
}
