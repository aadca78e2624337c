package statusview

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/status"
)

func TestAdviceLeavesTheHeadlineGreen(t *testing.T) {
	advice := status.NewAdvice("too_few_slots", "zerion/default/second")
	advice.Nodes = []string{"node-4", "node-5"}
	p := calm()
	p.Status.Advice = []status.Problem{advice}
	for lang, want := range map[*language]string{
		english: "If the controller stopped, this limit would be too small to split among all nodes|zerion/default/second (2 nodes would refuse requests)|Affected nodes: node-4, node-5.",
		chinese: "如果控制面停止，此限额太小，无法分给所有节点|zerion/default/second（2 个节点将拒绝请求）|受影响的节点：node-4、node-5。",
	} {
		v := lang.newView(p)
		if v.Level != ok || v.Headline != lang.say("Everything works") || len(v.Advice) != 1 {
			t.Fatalf("%s: headline %q at level %s, with %+v", lang.Tag, v.Headline, v.Level, v.Advice)
		}
		n := v.Advice[0]
		got := strings.ReplaceAll(n.What+"|"+n.Who+"|"+strings.Join(n.Effects, "|"), nbsp, " ")
		if got != want || n.Link != "#provider-zerion" || n.Remedy != lang.say(advice.Remedy) {
			t.Errorf("%s: %+v, want %s", lang.Tag, n, want)
		}
	}
}

func problemNotes(lang *language, doc *status.Document) []note {
	problems, _ := lang.notes(doc)
	return problems
}
