package clients

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/shared/config"
)

// apiLists say where each SDK lists its POST routes. The versions are newer than those of go.mod,
// which lack most routes: these are only read, never compiled. Raise them to find new routes.
var apiLists = []struct {
	preset, module string
	routes         func(name, text string) []string
	// atLeast guards against a list that is no longer found.
	atLeast int
	// priced and unpriced are some of those routes, and free are free ones that look like them.
	priced, unpriced, free string
}{
	{
		"openai", "github.com/openai/openai-go/v3@v3.111.0", markdownRoutes, 120,
		"/chat/completions /responses /responses/compact /embeddings /images/generations /images/edits /audio/transcriptions",
		"/batches /fine_tuning/jobs /audio/speech /videos /realtime/calls /threads/runs /threads/x/runs",
		"/chat/completions/x /batches/x/cancel /responses/x/cancel /responses/input_tokens /threads/x/runs/x /moderations /files",
	},
	{
		"anthropic", "github.com/anthropics/anthropic-sdk-go@v1.84.0", markdownRoutes, 80,
		"/v1/messages", "/v1/messages/batches /v1/sessions/x/events",
		"/v1/messages/count_tokens /v1/messages/batches/x/cancel /v1/sessions/x /v1/files",
	},
	{
		"gemini", "google.golang.org/genai@v1.84.0", genaiRoutes, 30,
		"/v1beta/x:generateContent /v1beta/x:streamGenerateContent /v1beta/x:batchEmbedContents /v1beta/interactions /v1beta/cachedContents",
		"/v1beta/x:batchGenerateContent /v1beta/x:asyncBatchEmbedContent /v1beta/x:predict /v1beta/x:predictLongRunning /v1beta/tunedModels",
		"/v1beta/x:countTokens /v1beta/batches/x:cancel /v1beta/interactions/x/cancel /upload/v1beta/files",
	},
}

var (
	markdownRoute = regexp.MustCompile(`title="post ([^"]+)"`)
	genaiPath     = regexp.MustCompile(`(?:[Ff]ormatMap\(|GenerateURL\(ctx, baseURL, )"([^"]+)"`)
	genaiPost     = regexp.MustCompile(`http\.MethodPost|NewRequestWithContext\(ctx, "POST", opURL`)
	placeholder   = regexp.MustCompile(`\{[^}]*\}`)
)

func submatches(pattern *regexp.Regexp, text string) (all []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

func markdownRoutes(name, text string) []string {
	if !strings.HasSuffix(name, "api.md") {
		return nil
	}
	return submatches(markdownRoute, text)
}

// genaiRoutes reads generated code, which has one function for each route.
func genaiRoutes(name, text string) (all []string) {
	if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
		return nil
	}
	for function := range strings.SplitSeq(text, "\nfunc ") {
		if !genaiPost.MatchString(function) {
			continue
		}
		for _, path := range submatches(genaiPath, function) {
			switch {
			case path == "None", strings.Contains(path, "tuningJobs"), strings.Contains(path, "batchPredictionJobs"): // Vertex AI has another host.
			case strings.Contains(path, "{api_version}"):
				all = append(all, "/"+strings.TrimPrefix(strings.Replace(path, "{api_version}", "v1beta", 1), "/"))
			default:
				all = append(all, "/v1beta/"+path)
			}
		}
	}
	return all
}

// readRoutes returns the paths that a module lists, with x for each placeholder.
func readRoutes(t *testing.T, module string, routes func(name, text string) []string) (paths []string) {
	t.Helper()
	download := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", module)
	download.Dir = t.TempDir() // outside this module, whose go.sum must not change
	out, err := download.Output()
	if err != nil {
		t.Fatalf("go mod download %s: %v\n%s", module, err, out)
	}
	var found struct{ Dir string }
	check(t, json.Unmarshal(out, &found))
	files := os.DirFS(found.Dir)
	check(t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, name)
		for _, route := range routes(name, string(text)) {
			path, _, _ := strings.Cut(route, "?")
			paths = append(paths, placeholder.ReplaceAllString(path, "x"))
		}
		return err
	}))
	slices.Sort(paths)
	return slices.Compact(paths)
}

// kindOf is what the first rule that names a path makes of a POST with an empty body.
func kindOf(plan *config.Plan, path string) string {
	for _, rule := range plan.Costs {
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(rule.Path), `\*`, ".*") + "$"
		switch {
		case rule.HTTPMethod != "POST" || rule.RequestJSON != nil || rule.Path == "*" || !regexp.MustCompile(pattern).MatchString(path):
		case rule.Unpriced:
			return "unpriced"
		case len(rule.CostPer) > 0:
			return "priced"
		default:
			return "free"
		}
	}
	return "named by no rule"
}

func TestEveryPostRouteIsPricedFreeOrUnpriced(t *testing.T) {
	doc, _, err := config.Parse([]byte(config.BuiltInPlans))
	check(t, err)
	upstream := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		usage := `{"usage":{"input_tokens":7}}`
		if r.Header.Get("X-Goog-Api-Key") != "" {
			usage = `{"usage":{"total_tokens":7},"usageMetadata":{"promptTokenCount":7,"totalTokenCount":7}}`
		}
		_, _ = io.WriteString(w, usage)
	}))
	for _, list := range apiLists {
		t.Run(list.preset, func(t *testing.T) {
			paths := readRoutes(t, list.module, list.routes)
			if len(paths) < list.atLeast {
				t.Fatalf("only %d routes were found: %q", len(paths), paths)
			}
			url, client := startNode(t, list.preset, upstream, "rate_limit: {}"), e2e.NewClient(t)
			byKind, want := map[string][]string{}, 0.0
			for _, path := range paths {
				kind := kindOf(doc.Plans[list.preset], path)
				byKind[kind] = append(byKind[kind], path)
				if kind != "free" {
					want += 7
				}
				equal(t, path, fmt.Sprint(client.Send("POST", url+path[1:], "{}").Status), "200")
				client.Eventually(path+" is charged as "+kind, func() bool {
					page := client.Get(strings.TrimSuffix(url, "api/") + "metrics").Body
					return e2e.Series(t, page)[`api_proxy_units_total{provider="api",account="default",result="charged"}`] == want
				})
			}
			for kind, expected := range map[string]string{"priced": list.priced, "unpriced": list.unpriced, "free": list.free} {
				t.Logf("%d are %s: %s", len(byKind[kind]), kind, strings.Join(byKind[kind], " "))
				for path := range strings.FieldsSeq(expected) {
					if !slices.Contains(byKind[kind], path) {
						t.Errorf("%s is not among the routes that are %s", path, kind)
					}
				}
				delete(byKind, kind)
			}
			if len(byKind) > 0 {
				t.Errorf("the preset needs rules for these routes: %q", byKind)
			}
		})
	}
}
