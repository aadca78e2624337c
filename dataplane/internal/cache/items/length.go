package items

import "time"

const (
	firstPause = int64(5 * time.Minute)
	lastPause  = int64(time.Hour)
	// suspectFor bounds lengths.suspectUntil, because the original list may fail too.
	suspectFor = int64(5 * time.Second)
	// maxStrikes is how often in a row an enlarged request may fail where the next unchanged one succeeds.
	maxStrikes = 3
)

// lengths is what a provider has shown about the length of its lists, counted in ids.
type lengths struct {
	read     int  // the most items in one response; a list of that length is not cut
	accepted int  // the longest list that was served
	rejected int  // the latest length that was too much; 0 = none
	failed   int  // the length of an enlarged request that has just failed; 0 = none
	cuts     bool // the provider has cut a list of the rejected length
	strikes  int
	pause    int64
	until    int64 // no longer list is tried before
	// suspectUntil keeps the requests that waited for a rejected list from trying its length too,
	// while the original list has yet to show whether that was the cause.
	suspectUntil int64
}

// limit is the length up to which a list may be enlarged.
func (l *lengths) limit(most int, now int64) int {
	switch {
	case l.failed > 0:
		return 0
	case now < l.suspectUntil, l.rejected > 0 && now < l.until:
		return l.accepted
	case l.rejected == 0:
		return most
	}
	return min(most, (l.accepted+l.rejected+1)/2)
}

// reject notes a list that was too long. The pause doubles each time.
func (l *lengths) reject(length int, now int64) {
	l.rejected = length
	if l.accepted >= length {
		l.accepted = length / 2
	}
	if now >= l.until {
		l.pause = min(max(2*l.pause, firstPause), lastPause)
		l.until = now + l.pause
	}
}

// accept notes a list that was served.
func (l *lengths) accept(length int, enlarged bool, now int64) {
	if enlarged {
		l.strikes = 0
	} else if l.failed > 0 {
		l.strikes++
		if l.strikes >= maxStrikes {
			l.reject(l.failed, now)
		}
	}
	l.failed = 0
	l.accepted = max(l.accepted, length)
	if l.accepted >= l.rejected {
		l.rejected = 0
		l.pause = 0
		l.cuts = false
	}
}
