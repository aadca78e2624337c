package explain

import "testing"

func TestChainNamesTheServingUpstream(t *testing.T) {
	c := Chain{Serving: "api/spare", Reason: "failed"}
	if got := c.words(); got != "the head is unknown; reads go to api/spare (reason: failed)" {
		t.Errorf("got %q", got)
	}
}
