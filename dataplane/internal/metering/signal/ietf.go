package signal

import (
	"strconv"
	"strings"
	"time"
)

// policy is what a RateLimit field says of one quota
// (draft-ietf-httpapi-ratelimit-headers-11): "day";r=100;t=36000.
type policy struct {
	name  string
	left  int64         // units
	reset time.Duration // 0 = it does not say it
}

// tightest is the policy of a RateLimit field that is named, or else the one with the least
// left. A field that is malformed anywhere is ignored whole, as the draft wants it.
func tightest(field, name string) (best policy, ok bool) {
	for item := range strings.SplitSeq(field, ",") {
		p, valid := parsePolicy(strings.TrimSpace(item))
		switch {
		case !valid:
			return policy{}, false
		case !ok, p.name == name, best.name != name && p.left < best.left:
			best, ok = p, true
		}
	}
	return best, ok
}

func parsePolicy(item string) (p policy, ok bool) {
	name, rest, found := strings.Cut(item, ";")
	if len(name) < 2 || name[0] != '"' || name[len(name)-1] != '"' || !found {
		return p, false
	}
	p.name = name[1 : len(name)-1]
	hasLeft := false
	for parameter := range strings.SplitSeq(rest, ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(parameter), "=")
		if key != "r" && key != "t" {
			continue
		}
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil || n < 0 || n > int64(longest/time.Second)*1000 && key == "t" {
			return p, false
		}
		if key == "t" {
			p.reset = time.Duration(n) * time.Second
		} else {
			p.left, hasLeft = n, true
		}
	}
	return p, hasLeft
}
