//go:build alone && linux

package main

import (
	"cmp"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// gaps sends reads and transactions after idle times, to all providers side by side.
// The node must have provider i at /alchemy<i>.
type gaps struct {
	Addr    string
	Seconds []int // the gaps of one lap
	Laps    int
}

// A call is what became of one request after a gap.
type call struct {
	Kind     string // read, transaction, or lost: a transaction that the provider does not respond to
	Lap      int
	Cold     bool // it needed a new connection
	Arrivals int
}

func (g *gaps) run(providers []*provider) ([]call, error) {
	calls, failures := make([][]call, len(providers)), make([]error, len(providers))
	var lanes sync.WaitGroup
	for i, p := range providers {
		lanes.Go(func() { calls[i], failures[i] = g.lane(i, p) })
	}
	lanes.Wait()
	var all []call
	for _, c := range calls {
		all = append(all, c...)
	}
	return all, cmp.Or(failures...)
}

// lane begins with a read that opens a connection and is not counted. Then reads and transactions
// take turns, and the last transaction loses its response, which tempts the node to send it again.
func (g *gaps) lane(i int, p *provider) ([]call, error) {
	prefix, steps := fmt.Sprint("/alchemy", i), g.Laps*len(g.Seconds)
	if _, err := g.send(usualCaller.ethCall(prefix)); err != nil {
		return nil, err
	}
	var calls []call
	var subjects []string
	var sent []time.Time
	for step := range steps {
		time.Sleep(time.Duration(g.Seconds[(step+i/2)%len(g.Seconds)]) * time.Second)
		kind, r := "read", usualCaller.ethCall(prefix)
		if step == steps-1 {
			kind, r = "lost", usualCaller.transaction(prefix, lostResponse)
		} else if (step+i)%2 == 0 {
			kind, r = "transaction", usualCaller.transaction(prefix, "")
		}
		calls = append(calls, call{Kind: kind, Lap: step / len(g.Seconds)})
		subjects, sent = append(subjects, r.subjects[0]), append(sent, time.Now())
		got, err := g.send(r)
		if err == nil && kind != "lost" {
			err = r.verify(got)
		} else if err == nil && got.status == http.StatusOK {
			err = fmt.Errorf("status 200 without the provider's response: %.120q", got.body)
		}
		if err != nil {
			return nil, fmt.Errorf("%s at %s: %w", kind, prefix, err)
		}
	}
	time.Sleep(time.Second) // for a late repetition
	arrivals := p.takeArrivals()
	for n, subject := range subjects {
		arrived := arrivals[subject]
		if len(arrived) == 0 {
			return nil, fmt.Errorf("%s at %s: it never arrived", calls[n].Kind, prefix)
		}
		calls[n].Cold, calls[n].Arrivals = arrived[0].connected.After(sent[n]), len(arrived)
	}
	return calls, nil
}

func (g *gaps) send(r *request) (response, error) {
	c, err := dial(g.Addr)
	if err != nil {
		return response{}, err
	}
	defer func() { _ = c.Close() }()
	return c.exchange(r)
}
