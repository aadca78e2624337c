package accuracy

import (
	"cmp"
	"fmt"
	"syscall"
	"time"
)

// smallBurst are runs at three times a limit whose burst is only one second of its rate.
// Such a bucket is soon full, so a token that is earned in the wrong place is lost.
func smallBurst() []Fault {
	all := []Fault{
		{Name: "all load moves to one node", Load: "one"},
		{Name: "all load moves to the next node each second", Load: "hop"},
		{Name: "controller kill -9, restarted after 3 s", Steps: []step{{leadIn, killController}, {leadIn + 3*sec, restartController}}},
		{Name: "controller SIGSTOP 3 s", Steps: []step{{leadIn, signalController(syscall.SIGSTOP)}, {leadIn + 3*sec, signalController(syscall.SIGCONT)}}},
		{Name: "load of 0.8x begins 0.1 s before controller SIGSTOP", Demand: 0.8,
			Steps: []step{{sec / 10, signalController(syscall.SIGSTOP)}, {leadIn + 6*sec, signalController(syscall.SIGCONT)}}},
		{Name: "node kill -9", Least: 95, Steps: []step{{leadIn, killNode(2)}}},
		{Name: "node SIGSTOP 2 s, against the shares of the others", Steps: []step{{leadIn, freezeNode(2, 2*sec)}}},
	}
	for _, load := range []string{"uniform", "one"} {
		for _, pause := range []time.Duration{sec / 2, sec, 13 * sec / 10, 2 * sec} {
			all = append(all, peak(load, pause))
		}
		ten, global := peak(load, sec), peak(load, sec)
		ten.Nodes = 10
		global.Name, global.Global = global.Name+", global limit", true
		all = append(all, ten, global)
	}
	for i := range all {
		f := &all[i]
		f.Name, f.Limit = "small burst: "+f.Name, Limit{200, 200}
		f.Nodes, f.Demand, f.Least = cmp.Or(f.Nodes, 3), cmp.Or(f.Demand, 3), cmp.Or(f.Least, 97)
		f.Length = cmp.Or(f.Length, leadIn+6*sec)
		f.From, f.To = leadIn+f.Pause, f.Length
	}
	return all
}

// peak is a load that pauses, and comes back higher for 0.4 s.
func peak(load string, pause time.Duration) Fault {
	return Fault{Name: fmt.Sprintf("peak after a pause of %g s, %s", pause.Seconds(), load), Load: load, Pause: pause, Length: leadIn + pause + 2*sec/5}
}
