package rig

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Response is what a request got.
type Response struct {
	Status int // 0 = there is no response, and Err says why
	Body   string
	Err    error
}

// Result is a request of a load, and how it went.
type Result struct {
	Request
	Response
	Due, Sent time.Time
	Took      time.Duration // from Sent to the end of the response
	Queued    bool          // it had to wait because of [Load.MaxOpen]
}

func (r Result) String() string {
	head := fmt.Sprintf("%s request %d", r.Sent.UTC().Format("15:04:05.000"), r.Number)
	if r.Err != nil {
		return fmt.Sprintf("%s: %v", head, r.Err)
	}
	return fmt.Sprintf("%s: %d %s", head, r.Status, strings.TrimSpace(r.Body))
}

// Results are in the order in which the requests were sent.
type Results []Result

// With returns the results that have a complete response with one of the statuses.
func (all Results) With(statuses ...int) Results {
	return slices.DeleteFunc(slices.Clone(all), func(r Result) bool { return !r.has(statuses) })
}

// Without returns the results that [Results.With] leaves out.
func (all Results) Without(statuses ...int) Results {
	return slices.DeleteFunc(slices.Clone(all), func(r Result) bool { return r.has(statuses) })
}

func (r Result) has(statuses []int) bool { return r.Err == nil && slices.Contains(statuses, r.Status) }

// Percentile is that of the times from sending to the end of the response; 100 is the longest.
func (all Results) Percentile(percent int) time.Duration {
	if len(all) == 0 {
		return 0
	}
	times := make([]time.Duration, len(all))
	for i, r := range all {
		times[i] = r.Took
	}
	slices.Sort(times)
	return times[min(len(all)*percent/100, len(all)-1)]
}

// First lists the first few results, one a line.
func (all Results) First() string {
	var lines []string
	for _, r := range all[:min(len(all), 8)] {
		lines = append(lines, r.String())
	}
	return strings.Join(lines, "\n")
}

// String sums up the results.
func (all Results) String() string {
	statuses := map[int]int{}
	for _, r := range all {
		statuses[r.Status]++
	}
	percentile := func(percent int) time.Duration { return all.Percentile(percent).Round(10 * time.Microsecond) }
	return fmt.Sprintf("%d requests, by status %v, p50 %v, p99 %v, at most %v", len(all), statuses, percentile(50), percentile(99), percentile(100))
}
