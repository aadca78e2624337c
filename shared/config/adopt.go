package config

import (
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"maps"
	"strings"
)

// planVersions has a line for each version of a plan that was shipped: its name, and the
// digest of each part. That tells the catalog's old values from an operator's own.
//
//go:embed catalog/versions.txt
var planVersions string

const windowPart = "windows."

// planVersion has the digests of a plan's parts: each window, and each other field but the unit.
type planVersion map[string]string

func versionOf(plan *node) planVersion {
	v := planVersion{}
	if saysNone(plan, "costs") {
		plan = plan.without("costs")
	}
	windows := mapFields(plan.get("windows"), func(f field) *node { return storedWindow(f.value) })
	for prefix, object := range map[string]*node{"": plan.without("unit", "windows"), windowPart: windows} {
		for _, f := range object.fields {
			v[prefix+f.key] = digestOf(f.value)
		}
	}
	return v
}

func digestOf(part *node) string {
	sum := sha256.Sum256(part.appendJSON(nil))
	return hex.EncodeToString(sum[:4])
}

func (v planVersion) common(other planVersion) (parts int) {
	for part, digest := range v {
		if other[part] == digest {
			parts++
		}
	}
	return parts
}

// origin is the shipped version that has most in common with v; latest wins a tie.
func (v planVersion) origin(name string, latest planVersion) planVersion {
	best := latest
	for line := range strings.Lines(planVersions) {
		parts, found := strings.CutPrefix(line, name+" ")
		if !found {
			continue
		}
		shipped := planVersion{}
		for word := range strings.FieldsSeq(parts) {
			part, digest, _ := strings.Cut(word, "=")
			shipped[part] = digest
		}
		if maps.Equal(v, shipped) {
			return shipped
		}
		if v.common(shipped) > v.common(best) {
			best = shipped
		}
	}
	return best
}

// adopted is a plan with the catalog's changes to the parts that the operator has not changed;
// nil if there are none.
func adopted(name string, plan *Plan) *node {
	if catalog().plans[name] == nil {
		return nil
	}
	tree, latest := treeOf(plan), treeOf(builtInPlan(name))
	have, want := versionOf(tree), versionOf(latest)
	origin, parts := have.origin(name, want), maps.Clone(want)
	maps.Copy(parts, origin)
	for _, part := range sortedKeys(parts) {
		switch window, isWindow := strings.CutPrefix(part, windowPart); {
		case have[part] != origin[part]:
		case isWindow && have[part] == "" && have["costs"] != origin["costs"]:
			// The operator's own prices would be charged in full to a new window.
		case isWindow:
			tree = tree.with("windows", tree.get("windows").withFieldOf(latest.get("windows"), window))
		default:
			tree = tree.withFieldOf(latest, part)
		}
	}
	if maps.Equal(versionOf(tree), have) {
		return nil
	}
	return tree
}

func (n *node) withFieldOf(other *node, key string) *node {
	if value := other.get(key); value != nil {
		return n.with(key, value)
	}
	return n.without(key)
}

// OutdatedPlans names the plans of which the catalog has a newer version, sorted.
func (d *Document) OutdatedPlans() (names []string) {
	for _, name := range sortedKeys(d.Plans) {
		if adopted(name, d.Plans[name]) != nil {
			names = append(names, name)
		}
	}
	return names
}

// AdoptPlans returns the document with the catalog's version of those of the named plans that
// are outdated. A window or list that the operator has changed stays as it is.
func (d *Document) AdoptPlans(names []string) (*Document, error) {
	tree := d.tree()
	for _, name := range names {
		if d.Plans[name] == nil || catalog().plans[name] == nil {
			return nil, Problems{{Path: child("plans", name), Message: "is not a built-in plan in use", Remedy: "correct the name"}}
		}
		if plan := adopted(name, d.Plans[name]); plan != nil {
			tree = tree.with("plans", tree.get("plans").with(name, plan))
		}
	}
	doc, _, err := d.ParseRevised(tree.appendJSON(nil))
	return doc, err
}
