package main

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"apiproxy.internal/loadtest/internal/mutation"
)

func isBelow(file, dir string) bool { return file == dir || strings.HasPrefix(file, dir+"/") }

func isSlow(file string) bool {
	return slices.ContainsFunc(slow, func(dir string) bool { return isBelow(file, dir) })
}

// areaOf returns the name of the area that has a file or directory, or "" if there is none.
func areaOf(file string) string {
	if path.Ext(file) == ".md" {
		return docs
	}
	name, longest := "", 0
	for _, a := range areas {
		for _, p := range a.paths {
			if isBelow(file, p) && len(p) > longest {
				name, longest = a.name, len(p)
			}
		}
	}
	return name
}

func areaNames() []string {
	var names []string
	for _, a := range areas {
		names = append(names, a.name)
	}
	return names
}

// parseAreas reads names that are separated by spaces or commas.
func parseAreas(text string) ([]string, error) {
	names := strings.Fields(strings.ReplaceAll(text, ",", " "))
	for _, name := range names {
		if !slices.Contains(areaNames(), name) {
			return nil, fmt.Errorf("AREA: there is no area %q; choose from %s", name, strings.Join(areaNames(), ", "))
		}
	}
	return names, nil
}

// A plan has one suite for each package that is tested, by its directory.
type plan map[string]suite

// newPlan collects the suites of the named areas. packages are the directories that have tests.
func newPlan(names, packages []string) plan {
	p := plan{}
	for _, dir := range packages {
		if slices.Contains(names, areaOf(dir)) && !isSlow(dir) {
			module, _, _ := strings.Cut(dir, "/")
			p.add(whole(dir))
			p.add(whole(module)) // A module's root has its arch_test.go.
		}
	}
	for _, a := range areas {
		if slices.Contains(names, a.name) {
			for _, s := range a.also {
				p.add(s)
			}
		}
	}
	for _, rule := range mutation.Rules {
		if slices.Contains(names, areaOf(rule.File)) {
			p.add(only(rule.Package, rule.Test))
		}
	}
	return p
}

// add merges the suites of one package, so that no test runs twice.
func (p plan) add(s suite) {
	if earlier, ok := p[s.dir]; ok {
		s.seeds = max(s.seeds, earlier.seeds)
		s.rows = slices.Concat(earlier.rows, s.rows)
		if len(s.tests) == 0 || len(earlier.tests) == 0 {
			s.tests = nil
		} else {
			s.tests = slices.Compact(slices.Sorted(slices.Values(slices.Concat(earlier.tests, s.tests))))
		}
	}
	p[s.dir] = s
}

// commands returns the arguments of each go test. Whole packages share the first command.
func (p plan) commands() [][]string {
	var together []string
	var commands [][]string
	for _, dir := range slices.Sorted(maps.Keys(p)) {
		s := p[dir]
		if len(s.rows) > 0 {
			commands = append(commands, []string{"./" + dir, "-tags=scorecard", "-ldflags=-checklinkname=0", "-rows", strings.Join(s.rows, "|")})
			continue
		}
		if len(s.tests) == 0 {
			together = append(together, "./"+dir)
			continue
		}
		args := []string{"./" + dir, "-run", "^(" + strings.Join(s.tests, "|") + ")$"}
		if s.seeds > 0 {
			args = append(args, "-seeds", strconv.Itoa(s.seeds))
		}
		commands = append(commands, args)
	}
	if len(together) > 0 {
		commands = slices.Insert(commands, 0, together)
	}
	return commands
}
