package browser

import (
	"testing"

	"apiproxy.internal/controlplane/statusview"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
)

func TestFirstScreen(t *testing.T) {
	t.Parallel()
	page := withUsage(3)
	page.Status.Attention = []status.Attention{{Provider: "zerion", Class: status.ClassRefused, Cause: "plan_rate", Ratio: 0.23}}
	c := startController(t, page)
	p := open(t, c, Screen{Width: 1360, Height: 900})
	testkit.Must(t, p.Wait("two problems and three folded cards fit", `document.querySelectorAll("#notes li").length === 2 &&
		document.querySelector("#providers").getBoundingClientRect().bottom <= 900 && !document.querySelector("#providers details[open]")`))
	testkit.Must(t, p.Run(card("zerion")+`.querySelector("summary").click()`))
	c.change(func(page *statusview.Page) { page.Status.Nodes[0].State, page.Status.Nodes[0].Left = status.Gone, true })
	testkit.Must(t, p.WaitNode("node-1", "left"))
	testkit.Must(t, p.Wait("the card stays open, and the node is folded away",
		card("zerion")+`.querySelector("details").open && !document.querySelector("#left-nodes").checkVisibility()`))
}
