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
		english: "Advice: Too few slots for all nodes while the controller is unavailable|zerion/default/second (2 nodes would refuse requests)|Affected nodes: node-4, node-5.",
		chinese: "建议：控制面不可用时，名额不够所有节点使用|zerion/default/second（2 个节点将拒绝请求）|受影响的节点：node-4、node-5。",
	} {
		v := lang.newView(p)
		if v.Level != ok || v.Headline != lang.say("Everything works") || len(v.Notes) != 1 {
			t.Fatalf("%s: headline %q at level %s, with %+v", lang.Tag, v.Headline, v.Level, v.Notes)
		}
		n := v.Notes[0]
		got := strings.ReplaceAll(n.What+"|"+n.Who+"|"+strings.Join(n.Effects, "|"), nbsp, " ")
		if got != want || n.Link != "#provider-zerion" || n.Remedy != lang.say(advice.Remedy) {
			t.Errorf("%s: %+v, want %s", lang.Tag, n, want)
		}
	}
}
