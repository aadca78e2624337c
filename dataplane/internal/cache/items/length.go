package items

import "time"

// A provider may reject or cut a list below the configured length, and does not say how many ids it
// allows. This file finds that number by bisection, with pauses, because each wrong guess costs a request.

const (
	// The pause after a rejection doubles from firstPause to maxPause.
	firstPause = int64(5 * time.Minute)
	maxPause   = int64(time.Hour)
	// suspectFor ends the state suspected even if the original list gets no response.
	suspectFor = int64(5 * time.Second)
	// maxStrikes is the number of strikes in a row that count as a rejection. A strike is a failed
	// enlarged request after which an unchanged request succeeds.
	maxStrikes = 3
)

// lengthState says how far a list may be enlarged. If several states apply, the first one counts.
type lengthState uint8

const (
	failing      lengthState = iota // An enlarged request has failed, and no request has succeeded since.
	suspected                       // An enlarged list was rejected, and the original list will show why.
	unrestricted                    // No length is known to be too long.
	paused                          // A length has recently proved too long.
	bisecting                       // The pause is over, and a longer list may be tried.
)

// lengths records the list lengths, in ids, that a provider has served and refused.
type lengths struct {
	read     int // the most items in one response; a list of that length is not cut
	accepted int // the longest list that was served

	failed       int // the length of the request that caused the state failing; 0 in other states
	strikes      int
	suspectUntil int64

	rejected    int  // the latest length that proved too long; 0 = none
	cuts        bool // the provider cuts lists that are too long
	pause       int64
	pausedUntil int64
}

func (l *lengths) state(now int64) lengthState {
	switch {
	case l.failed > 0:
		return failing
	case now < l.suspectUntil:
		return suspected
	case l.rejected == 0:
		return unrestricted
	case now < l.pausedUntil:
		return paused
	}
	return bisecting
}

// limit is the length up to which a list may be enlarged, on a route that allows maxIDs.
func (l *lengths) limit(maxIDs int, now int64) int {
	switch l.state(now) {
	case failing:
		return 0
	case suspected, paused:
		return min(maxIDs, l.accepted)
	case bisecting:
		return min(maxIDs, (l.accepted+l.rejected+1)/2)
	default:
		return maxIDs
	}
}

// reject records a list that was too long, and begins a pause unless one is running.
func (l *lengths) reject(length int, now int64) {
	l.rejected = length
	if l.accepted >= length { // The provider has lowered its limit.
		l.accepted = length / 2
	}
	if now >= l.pausedUntil {
		l.pause = min(max(2*l.pause, firstPause), maxPause)
		l.pausedUntil = now + l.pause
	}
}

// accept records a list that was served, which ends the state failing.
func (l *lengths) accept(length int, enlarged bool, now int64) {
	if enlarged {
		l.strikes = 0
	} else if l.state(now) == failing {
		l.strikes++
		if l.strikes >= maxStrikes {
			l.reject(l.failed, now)
		}
	}
	l.failed = 0
	l.accepted = max(l.accepted, length)
	if l.accepted >= l.rejected { // The rejected length is served after all.
		l.rejected = 0
		l.pause = 0
		l.cuts = false
	}
}
