package statusview

import (
	"cmp"
	"strconv"

	"apiproxy.internal/shared/status"
)

// outcomesView has the four classes of requests, and the stale responses if there are any.
type outcomesView struct {
	Classes []classView
	Causes  []string // "2.00/s refused by the proxy (429): Budget of a caller spent"
}

type classView struct {
	Key, Name     string
	Percent, Rate string
	Level         string
}

// maxCauses is how many causes a provider or a caller shows.
const maxCauses = 3

var classNames = map[string]string{
	"served": "served", "stale": "served stale",
	status.ClassRefused: "refused by the proxy", status.ClassRejected: "rejected by the provider", status.ClassFailed: "failed",
}

func (lang *language) classText(class string, code int) string {
	text := lang.say(cmp.Or(classNames[class], class))
	if code != 0 {
		text += " (" + strconv.Itoa(code) + ")"
	}
	return text
}

func (lang *language) newOutcomesView(o *status.Outcomes, stale float64) (v outcomesView) {
	add := func(class string, rate float64) {
		c := classView{Key: class, Name: lang.classText(class, 0), Percent: none, Rate: lang.perSecond(rate), Level: ok}
		if o.Total() > 0 {
			c.Percent = lang.percent(rate / o.Total())
		}
		if class != "served" && rate > 0 {
			c.Level = warn
			if o.MostlyUnserved() {
				c.Level = bad
			}
		}
		v.Classes = append(v.Classes, c)
	}
	add("served", max(o.Served-stale, 0))
	if stale > 0 {
		add("stale", stale)
	}
	add(status.ClassRefused, o.Refused)
	add(status.ClassRejected, o.Rejected)
	add(status.ClassFailed, o.Failed)
	for _, c := range o.Causes[:min(len(o.Causes), maxCauses)] {
		text := lang.join(lang.say(status.Describe(c.Cause).Text), c.Provider)
		v.Causes = append(v.Causes, lang.say("%s: %s", text, lang.perSecond(c.PerSecond)))
	}
	return v
}

type unservedView struct {
	Key                      string
	ID, Clock, When          string
	Caller, Colour, Provider string
	Class, Cause             string
}

func (lang *language) newUnservedViews(doc *status.Document) (views []unservedView) {
	for _, r := range doc.Unserved {
		views = append(views, unservedView{
			Key: r.Caller + "/" + r.Provider + "/" + r.Cause, ID: r.RequestID, Clock: clock(r.Time), When: stamp(r.Time),
			Caller: r.Caller, Colour: callerColour(doc, r.Caller), Provider: r.Provider,
			Class: lang.classText(r.Class, r.Status), Cause: lang.say(status.Describe(r.Cause).Text),
		})
	}
	return views
}
