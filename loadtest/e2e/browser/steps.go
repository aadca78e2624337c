package browser

import (
	"encoding/json"
	"fmt"

	"github.com/chromedp/chromedp"
)

// The steps. Each finds what it needs on the page as a person does, by what is
// written there, and waits for the page to say how it ended.

// OpenStatus opens the status page of the controller at base, an address such as
// http://127.0.0.1:8090, and waits until its script runs.
func (b *Browser) OpenStatus(base string, s Screen) (*Page, error) {
	p, err := b.Open(base+"/status", s)
	if err != nil || s.NoScript {
		return p, err
	}
	return p, p.Wait("the script runs", `document.documentElement.classList.contains("scripted")`)
}

// Nodes are the states of the nodes that the page shows, by id.
func (p *Page) Nodes() (map[string]string, error) {
	return Eval[map[string]string](p, `Object.fromEntries([...document.querySelectorAll("#nodes tr, #left-nodes tr")].map((row) =>
		[row.querySelector("[data-f=id]").textContent, row.querySelector("[data-f=state]").textContent]))`)
}

// WaitNode waits until the page shows a node in a state; "gone" also holds for a
// node that is not listed any more.
func (p *Page) WaitNode(id, state string) error {
	row := `[...document.querySelectorAll("#nodes tr, #left-nodes tr")].find((row) => row.querySelector("[data-f=id]").textContent === ` + quote(id) + `)`
	is := `(` + row + `?.querySelector("[data-f=state]").textContent ?? "gone") === ` + quote(state)
	return p.Wait("node "+id+" is "+state, is)
}

// WaitBreaker waits until the page shows a provider's breaker closed, open or
// half open.
func (p *Page) WaitBreaker(provider, state string) error {
	return p.Wait("the breaker of "+provider+" is "+state, card(provider)+`.querySelector("[data-f=state]").dataset.state.replace("_", " ") === `+quote(state))
}

// WaitLimit waits until a limit's line contains a text such as "of 300/s". The
// limit is "global", "per_ip" or a provider.
func (p *Page) WaitLimit(limit, text string) error {
	return p.Wait("the limit of "+limit+" shows "+text, card(limit)+`.querySelector("[data-f=used]").textContent.includes(`+quote(text)+`)`)
}

// WaitEvent waits until the list of events has one that contains a text.
func (p *Page) WaitEvent(text string) error {
	return p.Wait("an event with "+text, `[...document.querySelectorAll("#events li")].some((e) => e.textContent.includes(`+quote(text)+`))`)
}

// Change is who changes something and why; the token may be "".
type Change struct {
	Token, Author, Reason string
}

// ChangeLimit changes "global", "per_ip" or a provider's limit with the form and
// returns what the form says then.
func (p *Page) ChangeLimit(limit, rate, burst string, c Change) (result string, err error) {
	return p.change(limit, "limit", c, map[string]string{"rate": rate, "burst": burst})
}

// ChangeBreaker trips, resets or frees (auto) a provider's breaker with the form.
// ttl is for trip; "" has no end.
func (p *Page) ChangeBreaker(provider, action, ttl string, c Change) (result string, err error) {
	return p.change(provider, "breaker", c, map[string]string{"action": action, "ttl": ttl})
}

// Purge makes the nodes forget a provider's stored responses, those that begin with
// prefix or, if it is "", all.
func (p *Page) Purge(provider, prefix string, c Change) (result string, err error) {
	return p.change(provider, "cache", c, map[string]string{"prefix": prefix})
}

// ChangeAccount does one of the actions that the form of an account offers, such as "pause"
// or "keys/a/disable". It returns what the preview says, and then the form.
func (p *Page) ChangeAccount(provider, account, action, ttl string, c Change) (preview, result string, err error) {
	const form = `document.querySelector("#account-dialog form")`
	said := form + `.querySelector(".result").innerText`
	choice := form + `.querySelector("[value=" + CSS.escape(` + quote(action) + `) + "]")`
	for _, step := range []struct{ do, what, until string }{
		{card(provider) + `.querySelector("[data-key=" + CSS.escape(` + quote(account) + `) + "] [data-do=account]").click()`, "the action " + action, choice},
		{choice + `.click()`, "it is chosen", choice + `.checked`},
		{form + `.querySelector("[data-preview]").click()`, "the preview", said},
	} {
		if err := p.Run(step.do); err != nil {
			return "", "", err
		}
		if err := p.Wait(step.what, step.until); err != nil {
			return "", "", err
		}
	}
	if preview, err = p.Text("#account-dialog .result"); err != nil {
		return "", "", err
	}
	result, err = p.fill("account", c, map[string]string{"ttl": ttl})
	return preview, result, err
}

// History opens the history and chooses a revision; it returns what the page says that
// the revision changed.
func (p *Page) History(revision string) (changed string, err error) {
	const form = `document.querySelector("#history-dialog form")`
	if err := p.Run(`document.querySelector("[data-do=history]").click()`); err != nil {
		return "", err
	}
	choice := form + `.querySelector('[value="` + revision + `"]')`
	if err := p.Wait("revision "+revision, choice); err != nil {
		return "", err
	}
	if err := p.Run(choice + `.click()`); err != nil {
		return "", err
	}
	if err := p.Wait("what it changed", form+`.querySelector(".result").innerText`); err != nil {
		return "", err
	}
	return p.Text("#history-dialog .result")
}

func (p *Page) change(key, form string, c Change, values map[string]string) (result string, err error) {
	if err := p.Run(card(key) + `.querySelector("[data-do=` + form + `]").click()`); err != nil {
		return "", err
	}
	if err := p.Wait("the form opens", `document.querySelector("#`+form+`-dialog").open`); err != nil {
		return "", err
	}
	return p.fill(form, c, values)
}

// fill fills an open form in, sends it, and closes it when it has told a result.
func (p *Page) fill(form string, c Change, values map[string]string) (result string, err error) {
	values["token"], values["author"], values["reason"] = c.Token, c.Author, c.Reason
	filled, err := json.Marshal(values)
	if err != nil {
		return "", err
	}
	dialog := "#" + form + "-dialog"
	fill := `(() => {
		const fields = document.querySelector(` + quote(dialog) + `).querySelector("form").elements, values = ` + string(filled) + `;
		for (const name in values) {
			fields[name].value = values[name];
			(fields[name].length ? fields[name][0] : fields[name]).dispatchEvent(new Event("change", { bubbles: true }));
		}
	})()`
	if err := p.Run(fill); err != nil {
		return "", err
	}
	if err := p.do(chromedp.Click(chromedp.CSS(dialog + " [type=submit]"))); err != nil {
		return "", fmt.Errorf("send the form: %w", err)
	}
	answered := `(() => { const t = document.querySelector(` + quote(dialog+" .result") + `).innerText; return t && t !== "Sending…"; })()`
	if err := p.Wait("the form tells a result", answered); err != nil {
		return "", err
	}
	if result, err = p.Text(dialog + " .result"); err != nil {
		return "", err
	}
	return result, p.Run(`document.querySelector(` + quote(dialog+" [data-do=close]") + `).click()`)
}

// card is the JavaScript expression for the card of a provider or a limit.
func card(key string) string {
	return `[...document.querySelectorAll("#providers > li, #limits > li")].find((e) => e.dataset.key === ` + quote(key) + `)`
}

// quote writes a text as JavaScript.
func quote(text string) string {
	quoted, _ := json.Marshal(text) // a string always has a JSON form
	return string(quoted)
}
