package config

import (
	"cmp"
	"strings"
	"time"
)

// periodNames are the names of windows that state a length, with the value of per that has it.
var periodNames = map[string]string{
	"second": "1s", "minute": "minute", "hour": "hour", "hourly": "hour", "day": "day", "daily": "day",
	"week": "week", "weekly": "week", "month": "month", "monthly": "month",
}

// windowName warns of a window whose name states another length than its per, as month does
// with 1m. A difference of a tenth is a margin, or a month of 28 to 31 days.
func (r *report) windowName(path, name string, per Per) {
	at := child(path, "per")
	meant := periodNames[strings.TrimPrefix(name, "per-")]
	if meant == "" || !r.given(at) || r.broken[at] {
		return
	}
	const month = 30 * 24 * time.Hour
	var named Per
	_ = named.read(&node{kind: kindString, text: meant}) // the table has valid values only
	want, got := cmp.Or(named.Length(), month), cmp.Or(per.Length(), month)
	if (got - want).Abs() <= want/10 {
		return
	}
	length := per.String()
	if length == "1m" {
		length += ", one minute"
	}
	r.warn(at, "is "+length+", but the window is named "+name, "write per: "+meant+", or rename the window")
}
