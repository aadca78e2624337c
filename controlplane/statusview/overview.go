package statusview

import (
	"cmp"
	"time"

	"apiproxy.internal/shared/status"
)

// overview is what a provider's card says at any pace of requests.
type overview struct {
	URL, Upstream string
	LastHour      string // "14 served, 1 failed"
	LastSuccess   string
	Saved         string
	Paid          []partView
}

// maxPaidReasons is how many reasons a card shows.
const maxPaidReasons = 3

var paidTexts = map[string]string{ //nolint:gosec // These are labels, not credentials.
	"miss": "not in the cache", "expired": "expired in the cache", "header": "another header value",
	"spelling": "headers spelled differently", "variant": "another variant", "no_cache": "the caller bypassed the cache",
	"credentials": "credentials in the request", "set_cookie": "the response sets a cookie", "too_large": "the response is too large",
	"unstorable": "the response may not be stored", "uncacheable": "the request is never cached", "bypass": "the cache is bypassed",
	"background": "sent by the proxy itself",
}

func (lang *language) newOverview(now time.Time, p *status.Provider, savings []status.Saving) overview {
	v := overview{URL: p.URL, Upstream: p.Upstream, LastHour: lang.lastHour(p), LastSuccess: lang.say("none since the start"), Saved: lang.saved(savings)}
	if !p.LastSuccess.IsZero() {
		v.LastSuccess = lang.ago(now, p.LastSuccess)
	}
	for _, paid := range p.Paid[:min(len(p.Paid), maxPaidReasons)] {
		name := lang.say(cmp.Or(paidTexts[paid.Reason], paid.Reason))
		if paid.Header != "" {
			name = lang.say("%s: %s", name, paid.Header)
		}
		v.Paid = append(v.Paid, partView{Name: name, Amount: lang.count(paid.Requests), Percent: lang.wholePercent(paid.Ratio)})
	}
	return v
}

func (lang *language) lastHour(p *status.Provider) string {
	text := ""
	add := func(class string, n int64) {
		if n > 0 {
			text = lang.join(text, lang.count(n)+nbsp+lang.classText(class, 0))
		}
	}
	add("served", p.LastHour.Served)
	add(status.ClassRefused, p.LastHour.Refused)
	add(status.ClassRejected, p.LastHour.Rejected)
	add(status.ClassFailed, p.LastHour.Failed)
	return cmp.Or(text, lang.say("no requests"))
}

func (lang *language) saved(savings []status.Saving) string {
	text := ""
	for _, s := range savings {
		if s.Saved > 0 {
			text = lang.join(text, lang.amount(s.Saved)+" "+s.Unit+" ("+lang.wholePercent(s.Saved/(s.Saved+s.Charged))+")")
		}
	}
	return cmp.Or(text, lang.say("nothing yet"))
}

func (lang *language) lastHourOfAll(doc *status.Document) (requests, served string) {
	var all, good int64
	for name := range doc.Providers {
		counts := doc.Providers[name].LastHour
		all += counts.Total()
		good += counts.Served
	}
	return lang.count(all), lang.count(good) + nbsp + lang.classText("served", 0)
}
