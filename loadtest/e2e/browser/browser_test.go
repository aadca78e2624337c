package browser

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/statusview"
	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
)

// chromium is shared by the tests: a browser takes a second to start. It is nil
// where none is installed.
var chromium *Browser

func TestMain(m *testing.M) {
	var err error
	if chromium, err = Start(); err != nil && !errors.Is(err, ErrNotInstalled) {
		println("FAIL: " + err.Error())
		os.Exit(1)
	}
	code := m.Run()
	if chromium != nil {
		chromium.Stop()
	}
	rig.Clean()
	os.Exit(code)
}

// browser is the shared one; without it the test is left out, but not in CI.
func browser(t *testing.T) *Browser {
	t.Helper()
	if chromium == nil && os.Getenv("CI") != "" {
		t.Fatal(ErrNotInstalled)
	}
	if chromium == nil {
		t.Skip("SKIP: ", ErrNotInstalled, "; the status page was not tried")
	}
	return chromium
}

func eval[T any](t *testing.T, p *Page, expression string) T {
	t.Helper()
	value, err := Eval[T](p, expression)
	testkit.Must(t, err)
	return value
}

// open opens the page; at the end the browser must not have complained.
func open(t *testing.T, c *controller, s Screen) *Page {
	t.Helper()
	p, err := browser(t).OpenStatus(c.URL, s)
	testkit.Must(t, err)
	t.Cleanup(func() {
		for _, complaint := range p.Complaints() {
			t.Errorf("the browser complains: %s", complaint)
		}
		p.Close()
	})
	return p
}

func TestOperator(t *testing.T) {
	t.Parallel()
	c := startController(t, clusterOf(3, 3))
	p := open(t, c, Screen{})
	by := Change{Token: token, Author: "kim", Reason: "busier today"}

	nodes, err := p.Nodes()
	testkit.Must(t, err)
	if want := map[string]string{"node-1": "live", "node-2": "live", "node-3": "live"}; !maps.Equal(nodes, want) {
		t.Errorf("the page shows %v, want %v", nodes, want)
	}

	t.Run("a limit is changed", func(t *testing.T) {
		result, err := p.ChangeLimit("zerion", "5/m", "7", by)
		testkit.Must(t, err)
		if result != "Applied on 3 of 3 nodes, revision 8." {
			t.Errorf("the form says %q", result)
		}
		want := call{"PUT /api/v1/limits/per_provider/zerion?wait=2s", `{"rate":"5/m","burst":7}`, "kim", "busier today"}
		if got := c.lastCall(t); got != want {
			t.Errorf("sent %q, want %q", got, want)
		}
		testkit.Must(t, p.WaitLimit("zerion", "of 5/min"))
		testkit.Must(t, p.Wait("the new revision", `document.querySelector("#summary [data-f=revision]").textContent === "8"`))

		_, err = p.ChangeLimit("per_ip", "12.5", "", by)
		testkit.Must(t, err)
		if got := c.lastCall(t); got.line != "PUT /api/v1/limits/per_ip?wait=2s" || got.body != `{"rate":12.5}` {
			t.Errorf("sent %q", got)
		}
		testkit.Must(t, p.WaitLimit("per_ip", "at most 12.5/s"))
	})

	t.Run("an account is paused, and a key disabled", func(t *testing.T) {
		c.change(func(page *statusview.Page) {
			alchemy := page.Status.Providers["alchemy"]
			alchemy.Accounts = []status.Account{{Name: "main", Plan: "alchemy-free", State: status.AccountOK, Keys: []status.Key{{Name: "a", State: status.KeyOK}}}}
			page.Status.Providers = maps.Clone(page.Status.Providers)
			page.Status.Providers["alchemy"] = alchemy
		})
		testkit.Must(t, p.Wait("the account", card("alchemy")+`.querySelector("[data-do=account]")`))
		for _, step := range []struct{ action, ttl, body, change string }{
			{"pause", "10m", `{"ttl":"10m"}`, "the account: ok → paused"},
			{"resume", "", `{}`, "the account: paused → in use"},
			{"keys/a/disable", "", `{}`, "key a: ok → disabled"},
			{"keys/a/enable", "", `{}`, "key a: disabled (busier today) → in use"},
		} {
			preview, result, err := p.ChangeAccount("alchemy", "main", step.action, step.ttl, by)
			testkit.Must(t, err)
			want := call{"POST /api/v1/accounts/alchemy/main/" + step.action + "?wait=2s", step.body, "kim", "busier today"}
			if got := c.lastCall(t); got != want || !strings.HasSuffix(preview, step.change) || result != "Done on all nodes.\n\n"+step.change {
				t.Errorf("sent %q, want %q; the preview says %q, the form %q", got, want, preview, result)
			}
		}
	})

	t.Run("a breaker is tripped and freed", func(t *testing.T) {
		result, err := p.ChangeBreaker("coingecko", "trip", "10m", by)
		testkit.Must(t, err)
		want := call{"POST /api/v1/breakers/coingecko/trip", `{"reason":"busier today","ttl":"10m"}`, "kim", ""}
		if got := c.lastCall(t); got != want || result != "Tripped: nothing is sent to it." {
			t.Errorf("sent %q, want %q; the form says %q", got, want, result)
		}
		testkit.Must(t, p.WaitBreaker("coingecko", "open"))
		testkit.Must(t, p.Wait("the hold is explained", card("coingecko")+`.querySelector("[data-f=hold]").textContent.includes("Held open by kim, ends in")`))
		testkit.Must(t, p.Wait("the headline knows", `document.querySelector("#headline").textContent === "1 thing needs attention" && document.title.startsWith("1 thing")`))

		_, err = p.ChangeBreaker("coingecko", "auto", "", by)
		testkit.Must(t, err)
		testkit.Must(t, p.WaitBreaker("coingecko", "half open"))
		_, err = p.ChangeBreaker("coingecko", "reset", "1m", Change{Token: token})
		testkit.Must(t, err)
		if got := c.lastCall(t); got.body != `{}` || got.author != "" {
			t.Errorf("sent %q", got)
		}
		testkit.Must(t, p.WaitBreaker("coingecko", "closed"))
	})

	t.Run("a node is killed", func(t *testing.T) {
		c.change(func(p *statusview.Page) { p.Status.Nodes[1].State = status.Suspect })
		testkit.Must(t, p.WaitNode("node-2", "suspect"))
		c.change(func(p *statusview.Page) { p.Status.Nodes[1].State = status.Gone })
		c.tell("node_left", `{"time":"2026-01-02T03:04:05Z","node":"node-2","reason":"silent"}`)
		testkit.Must(t, p.WaitNode("node-2", "gone"))
		testkit.Must(t, p.WaitEvent("node-2, reason silent"))
		c.change(func(p *statusview.Page) { p.Status.Nodes = slices.Delete(p.Status.Nodes, 1, 2) })
		testkit.Must(t, p.Wait("two rows", `document.querySelectorAll("#nodes tr").length === 2`))
	})

	t.Run("a node and a provider come", func(t *testing.T) {
		c.change(func(p *statusview.Page) {
			p.Status.Nodes = append(p.Status.Nodes, status.Node{ID: "node-9", State: status.Live})
			p.Status.Providers = maps.Clone(p.Status.Providers)
			p.Status.Providers["another"] = p.Status.Providers["zerion"]
		})
		testkit.Must(t, p.WaitNode("node-9", "live"))
		testkit.Must(t, p.WaitBreaker("another", "closed"))
		testkit.Must(t, p.Wait("in order", `[...document.querySelectorAll("#providers h3")].map((e) => e.textContent).join() === "alchemy,another,coingecko,zerion"`))
		_, err := p.ChangeLimit("another", "9", "", by)
		testkit.Must(t, err)
		if got := c.lastCall(t); got.line != "PUT /api/v1/limits/per_provider/another?wait=2s" {
			t.Errorf("sent %q", got)
		}
	})
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	c := startController(t, clusterOf(3, 3))
	p, err := browser(t).OpenStatus(c.URL, Screen{})
	testkit.Must(t, err)
	defer p.Close()
	for _, test := range []struct {
		rate, burst string
		by          Change
		want        string
	}{
		{"5", "5", Change{Token: "wrong"}, "Refused: the token is missing or wrong"},
		{"many", "5", Change{Token: token}, "Refused: the document is refused\n\nrate_limit.global.rate: \"many\" is not a valid rate (write a number per second)\n\nrate_limit.global.burst: is too small"},
		{"", "5", Change{Token: token}, "Give a rate."},
		{"5", "-1", Change{Token: token}, "The burst must be a whole number."},
		{"5", "", Change{Token: token, Author: "金", Reason: "für Zoë"}, "Applied on 3 of 3 nodes, revision 8."},
	} {
		got, err := p.ChangeLimit("global", test.rate, test.burst, test.by)
		testkit.Must(t, err)
		if strings.ReplaceAll(got, "\n\n", "\n") != strings.ReplaceAll(test.want, "\n\n", "\n") {
			t.Errorf("%q, %q as %v: the form says %q, want %q", test.rate, test.burst, test.by, got, test.want)
		}
	}
	if got := c.lastCall(t); got.author != "金" || got.reason != "für Zoë" {
		t.Errorf("sent %q", got)
	}
	stored := eval[string](t, p, `JSON.stringify(localStorage) + document.cookie + (sessionStorage.getItem("admin-token") || "")`)
	if stored != "{}"+token {
		t.Errorf("the token is kept in %q", stored)
	}
}

// The form shows a rate as it was written, and the token is asked once.
func TestFormRemembers(t *testing.T) {
	t.Parallel()
	c := startController(t, clusterOf(1, 3))
	p := open(t, c, Screen{})
	_, err := p.ChangeBreaker("zerion", "reset", "", Change{Token: token, Author: "kim"})
	testkit.Must(t, err)
	testkit.Must(t, p.Run(card("alchemy")+`.querySelector("[data-do=limit]").click()`))
	testkit.Must(t, p.Wait("the rate as it was written", `document.querySelector("#limit-dialog [name=rate]").value === "5/m"`))
	testkit.Must(t, p.Wait("token and name again", `document.querySelector("#limit-dialog [name=token]").value === "`+token+`" && document.querySelector("#limit-dialog [name=author]").value === "kim"`))
	testkit.Must(t, p.Wait("the keyboard is in the form", `document.activeElement.name === "rate"`))
}

// A page that was brought up to date from one document to the next shows what a
// page does that was loaded anew: nothing is left over and nothing is out of order.
func TestUpdatedPageIsAsLoaded(t *testing.T) {
	t.Parallel()
	const shown = `document.querySelector("main").innerHTML.replace(/ hidden=""/g, " hidden")`
	pages := append(odd(), clusterOf(1, 1), clusterOf(9, 5))
	pages[2].Events, pages[5].Events = events(), events()[3:]
	for i := range pages {
		pages[i].Status.GeneratedAt = at.Add(time.Duration(i) * time.Hour)
	}
	updated := func(p *Page, page statusview.Page) {
		want := page.Status.GeneratedAt.Format("2006-01-02T15:04:05Z")
		testkit.Must(t, p.Wait("the page of "+want, `document.querySelector("#updated").dateTime === "`+want+`"`))
		testkit.Must(t, p.Wait("no banner", `document.querySelector("#banner").hidden`))
	}
	c := startController(t, pages[0])
	kept, err := browser(t).OpenStatus(c.URL, Screen{})
	testkit.Must(t, err)
	defer kept.Close()
	for _, page := range pages {
		c.change(func(p *statusview.Page) { *p = page })
		updated(kept, page)
		got := eval[string](t, kept, shown) // at once: figures that do not change are old after a while
		loaded, err := browser(t).OpenStatus(c.URL, Screen{})
		testkit.Must(t, err)
		updated(loaded, page)
		if want := eval[string](t, loaded, shown); got != want {
			t.Errorf("the updated page shows\n%s\nthe loaded one\n%s", got, want)
		}
		loaded.Close()
	}
}

// A language that is chosen on the page stays, in what is updated and in the forms as well.
func TestLanguage(t *testing.T) {
	t.Parallel()
	c := startController(t, clusterOf(1, 1))
	p := open(t, c, Screen{})
	const choose = `document.querySelector("header a[hreflang]").click()`
	testkit.Must(t, p.Run(choose))
	testkit.Must(t, p.Wait("Chinese", `document.documentElement.lang === "zh-CN" && document.querySelector("#pulse")?.textContent === "在线"`))
	c.change(func(page *statusview.Page) { page.Status.Nodes[0].State = status.Suspect })
	testkit.Must(t, p.Wait("a note in Chinese", `document.querySelector("#notes").textContent.includes("节点没有响应")`))
	result, err := p.ChangeLimit("per_ip", "", "", Change{})
	testkit.Must(t, err)
	if result != "请填写速率。" {
		t.Errorf("the form says %q", result)
	}
	testkit.Must(t, p.Run(choose))
	testkit.Must(t, p.Wait("English", `document.documentElement.lang === "en" && document.querySelector("#notes")?.textContent.includes("Node silent")`))
}

// The browser itself enforces the policy, and Complaints would tell.
func TestPolicy(t *testing.T) {
	t.Parallel()
	p, err := browser(t).OpenStatus(startController(t, clusterOf(1, 1)).URL, Screen{})
	testkit.Must(t, err)
	defer p.Close()
	testkit.Must(t, p.Run(`document.body.setAttribute("style", "color: red")`))
	if err := p.Run(`document.body.innerHTML = "<b>markup</b>"`); err == nil {
		t.Error("the page may be built from text")
	}
	testkit.Must(t, p.Wait("no effect", `getComputedStyle(document.body).color !== "rgb(255, 0, 0)" && document.querySelector("main")`))
	if len(p.Complaints()) == 0 {
		t.Error("the browser did not complain")
	}
}

// A controller of another version must not leave a page that looks alive.
func TestOtherVersion(t *testing.T) {
	t.Parallel()
	c := startController(t, clusterOf(1, 1))
	p, err := browser(t).OpenStatus(c.URL, Screen{})
	testkit.Must(t, err)
	defer p.Close()
	c.mu.Lock()
	c.broken = true
	c.mu.Unlock()
	testkit.Must(t, p.Wait("the banner", `document.querySelector("#trouble").textContent.includes("reload it") && document.querySelector("#pulse").textContent === "not live"`))
}

func TestStrangersNames(t *testing.T) {
	t.Parallel()
	const evil = `"'><img src=x onerror="document.title='owned'"><b>bold</b>`
	page := clusterOf(1, 1)
	page.Status.Nodes[0].ID, page.Status.Nodes[0].Address = evil, evil
	page.Status.Config.Author = evil
	p := page.Status.Providers["alchemy"]
	p.Breaker.Forced = &status.Forced{State: evil, Author: evil, Reason: evil}
	page.Status.Providers = map[string]status.Provider{evil: p, "__proto__": p, "a/b?c#d": p}
	c := startController(t, page)
	tab := open(t, c, Screen{})
	c.tell("breaker", `{"time":`+quote(evil)+`,"provider":`+quote(evil)+`,`+quote(evil)+`:`+quote(evil)+`}`)
	testkit.Must(t, tab.WaitEvent("<img"))
	c.change(func(p *statusview.Page) { // rows that come later
		p.Status.Nodes = append(p.Status.Nodes, status.Node{ID: evil + "2", State: evil, Mode: evil})
	})
	testkit.Must(t, tab.WaitNode(evil+"2", evil))
	testkit.Must(t, tab.WaitBreaker(evil, "closed"))
	testkit.Must(t, tab.WaitBreaker("__proto__", "closed"))
	markup := eval[int](t, tab, `document.querySelectorAll("img, main b:not(#notes b)").length`)
	if title, _ := tab.Text("title"); markup != 0 || strings.Contains(title, "owned") {
		t.Errorf("a name became %d elements", markup)
	}
	_, err := tab.ChangeLimit("a/b?c#d", "5", "", Change{Token: token})
	testkit.Must(t, err)
	if got := c.lastCall(t).line; got != "PUT /api/v1/limits/per_provider/a%2Fb%3Fc%23d?wait=2s" {
		t.Errorf("sent %s", got)
	}
}

func TestPhone(t *testing.T) {
	t.Parallel()
	page := clusterOf(3, 3)
	long := strings.Repeat("long", 20)
	page.Status.Nodes[0].ID = long[:64]
	page.Status.Providers[long] = page.Status.Providers["zerion"]
	page.Events = events()
	p := open(t, startController(t, page), Screen{Width: 360, Height: 740})
	width := eval[int](t, p, `document.documentElement.scrollWidth`)
	if width != 360 {
		t.Errorf("the page is %d pixels wide on a screen of 360", width)
	}
	testkit.Must(t, p.Run(`document.querySelectorAll("details").forEach((e) => e.open = true)`))
	testkit.Must(t, p.Run(card("zerion")+`.querySelector("[data-do=breaker]").click()`))
	width = eval[int](t, p, `Math.max(document.documentElement.scrollWidth, document.querySelector("#breaker-dialog").scrollWidth + 24)`)
	if width > 360 {
		t.Errorf("with the form it is %d pixels wide", width)
	}
}

func TestWithoutScript(t *testing.T) {
	t.Parallel()
	page := clusterOf(3, 3)
	page.Events = events()
	p := open(t, startController(t, page), Screen{NoScript: true})
	text, err := p.Text("body")
	testkit.Must(t, err)
	for _, want := range []string{"Everything works", "node-3", "zerion", "400.0/s", "95 % are faster", "reloads every 5 seconds", "192.0.2.3:8080", "Node left"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page does not show %q", want)
		}
	}
	if strings.Contains(text, "Breaker…") {
		t.Error("the page offers forms that cannot work")
	}
}

func TestDisconnected(t *testing.T) {
	t.Parallel()
	c := startController(t, clusterOf(3, 3))
	p, err := browser(t).OpenStatus(c.URL, Screen{}) // its console will complain, rightly
	testkit.Must(t, err)
	defer p.Close()
	release := c.holdPage()
	testkit.Must(t, p.Wait("the banner", `!document.querySelector("#banner").hidden && document.querySelector("#banner").textContent.trim().startsWith("The controller does not respond. What you see is from ")`))
	testkit.Must(t, p.Wait("the word", `document.querySelector("#pulse").textContent === "not live"`))
	release()
	testkit.Must(t, p.Wait("the banner goes", `document.querySelector("#banner").hidden && document.querySelector("#pulse").textContent === "live"`))

	c.change(func(p *statusview.Page) { p.Status.GeneratedAt = time.Now() }) // and no later
	testkit.Must(t, p.Wait("old figures are told", `document.querySelector("#banner").textContent.startsWith("The controller returns old figures")`))
}

// A second of a large cluster must cost the browser little, and it keeps its
// elements: rebuilding them would lose focus and selection.
func TestLargeCluster(t *testing.T) {
	t.Parallel()
	c := startController(t, clusterOf(100, 30))
	p := open(t, c, Screen{})
	testkit.Must(t, p.Run(`window.first = document.querySelector("#nodes tr"), window.added = 0,
		new MutationObserver((all) => { for (const m of all) added += [...m.addedNodes].filter((n) => n.nodeType === 1).length; }).observe(document.body, { childList: true, subtree: true }), 0`))
	c.change(func(p *statusview.Page) {
		for i := range p.Status.Nodes {
			p.Status.Nodes[i].RequestsPerSecond += 1000
		}
	})
	testkit.Must(t, p.Wait("new figures", `document.querySelector("#nodes [data-f=requests]").textContent.startsWith("1\u202f1")`))
	kept := eval[bool](t, p, `added === 0 && first === document.querySelector("#nodes tr")`)
	if !kept {
		t.Error("elements were made anew")
	}
}

// Only the newest events stay, and those that are shown keep their elements.
func TestEvents(t *testing.T) {
	t.Parallel()
	page := clusterOf(1, 1)
	page.Events = events()
	c := startController(t, page)
	p := open(t, c, Screen{})
	testkit.Must(t, p.Run(`window.first = document.querySelector("#events li"), 0`))
	c.tell("breaker", `{"time":"2026-01-02T03:04:06Z","provider":"zerion","from":"closed","to":"open"}`)
	testkit.Must(t, p.WaitEvent("zerion, closed → open"))
	if kept := eval[bool](t, p, `first === document.querySelectorAll("#events li")[1]`); !kept {
		t.Error("the elements of older events were made anew")
	}
	for range 60 {
		c.tell("config_applied", `{"time":"2026-01-02T03:04:05Z","revision":8}`)
	}
	testkit.Must(t, p.Wait("the newest", `document.querySelector("#events li").dataset.key === "161"`))
	n := eval[int](t, p, `document.querySelectorAll("#events li").length`)
	if n != statusview.MaxEvents {
		t.Errorf("%d events, want %d", n, statusview.MaxEvents)
	}
}
