package browser

import (
	"maps"
	"testing"

	"apiproxy.internal/controlplane/statusview"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
)

// A form is opened, closed and opened again, and something is chosen in it. The answer to
// its first question comes only then, and changes nothing.
func TestLateAnswerLeavesTheChoice(t *testing.T) {
	t.Parallel()
	c := startController(t, clusterOf(1, 1))
	c.change(func(page *statusview.Page) {
		page.Status.Providers = maps.Clone(page.Status.Providers)
		for name, provider := range page.Status.Providers {
			provider.Accounts = []status.Account{{Name: "main", State: status.AccountOK}}
			page.Status.Providers[name] = provider
		}
	})
	p := open(t, c, Screen{})
	// The test answers the questions for lists, in the order that it likes.
	testkit.Must(t, p.Run(`{
		const real = fetch, lists = {
			accounts: [{ provider: document.querySelector("#providers > li").dataset.key, name: "main", state: "ok", keys: [] }],
			revisions: [{ revision: 1, time: "", author: "" }],
		};
		window.answers = [];
		window.fetch = (url, options) => !/(accounts|revisions)$/.test(url) ? real(url, options) :
			new Promise((resolve) => answers.push(() => resolve({ json: async () => lists })));
	}`))
	for _, form := range []string{"account", "history"} {
		button, dialog := `document.querySelector("[data-do=`+form+`]")`, `document.querySelector("#`+form+`-dialog")`
		choice := dialog + `.querySelector("[type=radio]")`
		testkit.Must(t, p.Wait("the button", button))
		testkit.Must(t, p.Run(button+`.click(); `+dialog+`.close(); `+button+`.click(); answers.pop()()`))
		testkit.Must(t, p.Wait("the list", choice))
		testkit.Must(t, p.Run(choice+`.checked = true; answers.pop()()`))
		if chosen, err := Eval[bool](p, choice+`.checked`); err != nil || !chosen {
			t.Errorf("%s: the choice is lost: %v", form, err)
		}
		testkit.Must(t, p.Run(dialog+`.close()`))
	}
}
