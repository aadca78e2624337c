package trust

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

const repository = "../../../"

var update = flag.Bool("update", false, "write the tables of SECURITY.md")

// find returns the first group of each match in some files of the repository.
func find(t *testing.T, pattern string, globs ...string) (found []string) {
	t.Helper()
	for _, glob := range globs {
		files, _ := filepath.Glob(repository + glob)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(read(t, file), -1) {
				found = append(found, match[1])
			}
		}
	}
	if len(found) == 0 {
		t.Fatalf("nothing in %v matches %s", globs, pattern)
	}
	return found
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	rig.Must(t, err)
	return string(text)
}

func TestEverythingHasARow(t *testing.T) {
	var operations, endpoints, subjects, settings, numbers []string
	for _, a := range actions {
		operations = append(operations, a.api...)
		for _, request := range slices.Concat(a.proxy, a.adminPort) {
			endpoints = append(endpoints, strings.Fields(request)[1])
		}
		for _, s := range a.subjects {
			subjects = append(subjects, s.name)
		}
	}
	for _, theft := range thefts(new(lab)) {
		settings = append(settings, theft.settings...)
	}
	flags := slices.Clone(publicFiles)
	for _, s := range secrets {
		flags = append(flags, s.flags...)
	}
	for _, p := range ports {
		numbers = append(numbers, p.numbers...)
	}
	const interceptSource = "controlplane/cmd/apiproxy/internal/commands/intercept.go"
	composeFiles := []string{"docker-compose.yml", "deploy/compose.*.yml"}
	for kind, lists := range map[string]struct{ rows, product []string }{
		// Other tests keep this page and schema.txt equal to the code.
		"operation": {operations, find(t, "(?m)^\\| `([A-Z]+ /[^`]*)`", "docs/reference/admin-api.md")},
		"setting":   {settings, find(t, `(?m)^(\S*\.(?:(?:value|username|password|url)_env|\w+_file|url|upstream|endpoint))(?: .*)?$`, "shared/config/schema.txt")},
		"endpoint": {endpoints, slices.Concat(
			find(t, `(?:case|",) "(/[\w/-]*)"`, "dataplane/node/internal/endpoints/endpoints.go"),
			find(t, `(?m)^const \w*Path = "(/\S+)"`, "dataplane/node/internal/endpoints/*.go", "shared/explain/*.go"))},
		"subject or bucket": {subjects, slices.Concat(
			find(t, `(?m)^func (\w+Subject|InboxPrefix)\(`, "shared/wire/*.go"),
			find(t, `(?m)^\s+(\w+Bucket) += "`, "shared/wire/*.go"))},
		"flag":              {flags, find(t, "\"([\\w-]+)\", \"\", \"[^\"]*`FILE`", "dataplane/cmd/dataplane/*.go", "controlplane/cmd/controlplane/*.go")},
		"flag of intercept": {flags, find(t, "\"([\\w-]+)\", \"[^\"]*\", \"`(?:FILE|DIR)`", interceptSource)},
		"port": {numbers, slices.Concat(
			find(t, `"listen", "127.0.0.1:(\d+)"`, interceptSource),
			find(t, `\}:(\d+)"`, composeFiles...),
			find(t, `containerPort: (\d+)`, "deploy/k8s/base/*.yaml", "deploy/k8s/*/*/*.yaml"))},
	} {
		for _, name := range lists.product {
			if !slices.Contains(lists.rows, name) {
				t.Errorf("the %s %s has no row", kind, name)
			}
		}
	}
}

func TestNewComposeInstallationPublishesOnLoopback(t *testing.T) {
	example := read(t, repository+".env.example")
	for _, line := range find(t, `(?m)^ +ports: \[(.*)\]`, "docker-compose.yml", "deploy/compose.*.yml") {
		for mapping := range strings.SplitSeq(line, ", ") {
			variable, _, isVariable := strings.Cut(strings.TrimPrefix(mapping, `"${`), ":-")
			isLoopback := isVariable && strings.Contains(example, "\n"+variable+"=127.0.0.1\n")
			if !isLoopback && !strings.HasPrefix(mapping, `"127.0.0.1:`) {
				t.Errorf("other machines reach %s", mapping)
			}
		}
	}
}

func TestSecurityPage(t *testing.T) {
	page := read(t, repository+"SECURITY.md")
	want := page
	for _, table := range []string{actionTable(), secretTable(), portTable()} {
		header, _, _ := strings.Cut(table, "|\n")
		old := regexp.MustCompile(regexp.QuoteMeta(strings.Join(strings.Split(header, "|")[:2], "|")) + `(\|.*\n)+`).FindString(want)
		if old == "" {
			t.Fatalf("SECURITY.md has no table that begins with %s", header)
		}
		want = strings.Replace(want, old, table, 1)
	}
	if *update {
		rig.Must(t, os.WriteFile(repository+"SECURITY.md", []byte(want), 0o644))
	} else if page != want {
		t.Error("the tables of SECURITY.md are outdated; run make docs")
	}
}

func actionTable() string {
	table := "| action | who may |\n|---|---|\n"
	for _, a := range actions {
		who := strings.Trim(fmt.Sprint(a.permitted), "[]")
		switch len(a.permitted) {
		case 0:
			who = "nobody"
		case len(everyone):
			who = "everyone who reaches the port"
		case len(programs):
			who = "everyone who reaches the port, except web pages"
		default:
			who = strings.ReplaceAll(who, " ", ", ")
		}
		table += "| " + a.text + " | " + who + " |\n"
	}
	return table
}

func secretTable() string {
	table := "| secret | goes only to |\n|---|---|\n"
	for _, s := range secrets {
		destination := s.destination
		if destination == "" {
			destination = "no other program"
		}
		table += "| " + s.text + " | " + destination + " |\n"
	}
	return table
}

func portTable() string {
	table := "| port | serves | reachable by default |\n|---|---|---|\n"
	for _, p := range ports {
		table += "| " + strings.Join(p.numbers, ", ") + " | " + p.text + " | " + p.open + " |\n"
	}
	return table
}
