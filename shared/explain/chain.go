package explain

import (
	"fmt"
	"strconv"
	"strings"
)

func (c *Chain) words() string {
	if c == nil {
		return ""
	}
	parts := []string{"the head is unknown"}
	if c.Head != 0 {
		parts[0] = fmt.Sprintf("the head is block %d, known for %.1f s", c.Head, c.HeadAge)
	}
	if c.Confirmed {
		parts[0] += " and confirmed by a poll"
	}
	if c.Finalized != 0 {
		parts = append(parts, fmt.Sprintf("block %d is finalized", c.Finalized))
	}
	if c.PollRequests != 0 {
		parts = append(parts, fmt.Sprintf("this node's polls have cost %d requests and %s units", c.PollRequests, strconv.FormatFloat(c.PollUnits, 'f', -1, 64)))
	}
	if c.Development {
		parts = append(parts, "the upstream is a development chain, whose state can change without a block, so only constants are cached")
	}
	if c.OwnFields {
		parts = append(parts, "it is not polled for this request, whose header fields could choose the network; name those that do not in cache_key.ignore")
	}
	if len(c.WrongChain) > 0 {
		parts = append(parts, "on another chain and not used: "+strings.Join(c.WrongChain, ", "))
	}
	if len(c.Stalled) > 0 {
		parts = append(parts, "the head has stalled at "+strings.Join(c.Stalled, ", "))
	}
	if c.Serving != "" {
		parts = append(parts, "reads go to "+c.Serving+" (reason: "+c.Reason+")")
	}
	return strings.Join(parts, "; ")
}
