package controller

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/controlplane/statusview"
	"apiproxy.internal/shared/status"
)

// page is the status page with the short history that it shows.
type page struct {
	hub *events.Hub

	mu       sync.Mutex
	recorder statusview.Recorder
	months   func() []usage.Month // computed when somebody looks
	savings  map[string][]status.Saving
}

func (p *page) setUsage(months func() []usage.Month, savings map[string][]status.Saving) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.months = months
	p.savings = savings
}

func newPage(hub *events.Hub) *page {
	return &page{hub: hub, months: func() []usage.Month { return nil }}
}

// sampleEvery is the step of the recorder, which would drop any sample that came sooner.
const sampleEvery = 4 * time.Second

// record keeps samples of the status until ctx ends.
func (p *page) record(ctx context.Context, source func() status.Document) {
	t := time.NewTimer(time.Second)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		doc := source()
		p.mu.Lock()
		p.recorder.Add(&doc)
		p.mu.Unlock()
		t.Reset(sampleEvery)
	}
}

func (p *page) Render(w io.Writer, doc status.Document, languages, filter string) error {
	p.mu.Lock()
	history, months, savings := p.recorder.History(), p.months, p.savings
	p.mu.Unlock()
	return statusview.Render(w, statusview.Page{
		Status: doc, History: history, Events: p.hub.Newest(statusview.MaxEvents), Languages: languages,
		Usage: months(), SavedToday: savings, Filter: filter,
	})
}

func (p *page) Assets() http.Handler { return statusview.Assets() }

func (p *page) CSP() string { return statusview.CSP }
