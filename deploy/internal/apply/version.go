package apply

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The steps from one tag to another.
const (
	upgrade  = "upgrade"
	rollback = "rollback"
	gap      = "gap" // A release lies between them.
)

func tagOf(image string) string {
	_, tag := cutLastColon(image)
	return tag
}

// parseVersion returns nil for a tag such as "latest".
func parseVersion(tag string) []int {
	v := make([]int, 3)
	if parts, _ := fmt.Sscanf(strings.TrimPrefix(tag, "v"), "%d.%d.%d", &v[0], &v[1], &v[2]); parts < 2 {
		return nil
	}
	return v
}

// step is empty for the same tag. release is the version of the Compose files.
func step(from, to, release string) string {
	a, b := parseVersion(from), parseVersion(to)
	switch {
	case from == to:
		return ""
	case b == nil:
		return upgrade
	case a == nil: // It was presumably built from these files.
		a = parseVersion(release)
	case a[0] == b[0] && max(a[1]-b[1], b[1]-a[1]) > 1:
		return gap
	}
	if slices.Compare(b, a) < 0 {
		return rollback
	}
	return upgrade
}

// runningTags has the tag of each container of these services. A line of containers begins with the
// service, and ends with the image.
func runningTags(containers string, services ...string) (tags []string) {
	for line := range strings.SplitSeq(containers, "\n") {
		if service, _, _ := strings.Cut(line, " "); slices.Contains(services, service) {
			tags = append(tags, tagOf(line[strings.LastIndexByte(line, ' ')+1:]))
		}
	}
	return tags
}

// findDirection looks at every container, because an interrupted run leaves two versions.
func findDirection(services map[string]service, containers, release string) (direction, from, refusal string) {
	nodes := tagOf(services["api-proxy"].Image)
	for _, name := range []string{"control-plane", "control-2", "control-3", "api-proxy"} {
		to := tagOf(services[name].Image)
		if to == "" {
			continue
		}
		if s := step(nodes, to, release); s == rollback || s == gap {
			return "", "", fmt.Sprintf("a Compose file keeps %s on %s, which cannot lead nodes of %s. Give both the same version.", name, to, nodes)
		}
		for _, running := range runningTags(containers, name) {
			switch s := step(running, to, release); {
			case s == gap:
				return "", "", fmt.Sprintf("%s runs %s, and the files name %s. A running cluster moves one release at a time; see docs/operate/upgrade.md.", name, running, to)
			case s == rollback, s == upgrade && direction == "":
				direction, from = s, running
			}
		}
	}
	return direction, from, ""
}

var unknownField = regexp.MustCompile(`^line \d+: ([\w.-]+): unknown field`)

var unknownPreset = regexp.MustCompile(`^line \d+: providers\.([\w-]+)\.preset: there is no such preset`)

// unreadableSettings turns the output of an older release's "apiproxy check" into the commands to run.
func unreadableSettings(in input) ([]string, error) {
	var lines []string
	for line := range strings.SplitSeq(in["check"], "\n") {
		if match := unknownField.FindStringSubmatch(line); match != nil {
			lines = append(lines, in["to"]+" lacks a setting. Run: apiproxy config unset "+match[1])
		}
		if match := unknownPreset.FindStringSubmatch(line); match != nil {
			lines = append(lines, in["to"]+" lacks the preset of "+match[1]+". Empty VERSION, choose another plan, and run make apply. Then set VERSION again.")
		}
	}
	if lines == nil {
		lines = []string{in["to"] + " cannot read the published configuration. Remove these settings with apiproxy config unset:", in["check"]}
	}
	return lines, nil
}
