package notify

import (
	"slices"
	"strings"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

const (
	// problemDelay is how long a problem must be listed before it is posted.
	problemDelay = 30 * time.Second
	// waitForNodes is how long a new leader holds back ends for a node that it has never heard.
	waitForNodes = time.Hour
	// These lengths in bytes bound the stored outbox.
	maxSubject, maxDetail, maxText = 200, 150, 600
)

// listed is one subject of a problem of the status.
type listed struct {
	wire.ProblemID
	detail, remedy, command string
	// muted is also true for an effect that another problem explains.
	muted bool
}

// timers measure how long problems have been listed or absent. They are not stored, so a new
// leader counts from its own first look at the status.
type timers struct {
	began       time.Time
	listedSince map[wire.ProblemID]time.Time
	absentSince map[wire.ProblemID]time.Time
}

// ObserveProblems queues the problems that are new to a webhook, and their ends. It follows Observe,
// with the same arguments.
func (o *Outbox) ObserveProblems(now time.Time, hooks []config.Webhook, alerts []Alert, doc *status.Document) {
	before, all := o.timers, list(doc)
	o.timers = timers{firstTime(before.began, now), map[wire.ProblemID]time.Time{}, map[wire.ProblemID]time.Time{}}
	for _, p := range all {
		if !p.muted {
			o.timers.listedSince[p.ProblemID] = firstTime(before.listedSince[p.ProblemID], now)
		}
	}
	heard := hasHeard(doc.Nodes, now.Sub(o.timers.began))
	for _, hook := range hooks {
		q := o.queues[Name(hook)]
		if !hook.Wants(config.EventProblem) {
			o.Changed = o.Changed || len(q.Open) > 0
			q.Open = nil
			continue
		}
		for _, p := range q.Open {
			if heard && !continues(p, all) {
				o.timers.absentSince[p] = firstTime(before.absentSince[p], now)
			}
		}
		q.Open = slices.DeleteFunc(q.Open, func(p wire.ProblemID) bool { return o.end(now, q, p) })
		for _, p := range all {
			isPosted := slices.Contains(q.Open, p.ProblemID) || isPostedOutage(p.ProblemID, q.Open)
			if !p.muted && hasRoom(q) && !isPosted && !isSymptom(p.ProblemID, q.Open, all) {
				o.open(now, hook, alerts, p)
			}
		}
	}
}

// RestartTimers is for a time in which the leader does not see the status.
func (o *Outbox) RestartTimers() { o.timers = timers{} }

// open remembers a problem once another event has announced it, or else posts it when it is due.
func (o *Outbox) open(now time.Time, hook config.Webhook, alerts []Alert, p listed) {
	q, event := o.queues[Name(hook)], ruleOf(p.ProblemID).event
	// These events are posted again at each return. The others are posted once in a period.
	recurs := event == config.EventBreakerOpen || event == config.EventKeyOut || event == config.EventKeyRejected
	switch {
	case event != "" && claimAnnouncement(q, alerts, p.ProblemID):
	case recurs && hook.Wants(event), now.Sub(o.timers.listedSince[p.ProblemID]) < problemDelay:
		return
	default:
		text := strings.TrimSpace(title(p.ProblemID)+" "+clip(inert.Replace(p.detail), maxDetail)) + ". " + inert.Replace(p.remedy)
		if p.command != "" {
			text = strings.TrimSpace(text) + " Command: " + inert.Replace(p.command)
		}
		q.Pending = append(q.Pending, notification(now, p.ProblemID, text, false))
	}
	q.Open = append(q.Open, p.ProblemID)
	o.Changed = true
}

// claimAnnouncement reports whether the webhook has got an alert about the problem. An alert that is
// posted once in a period counts only once, so that a return of the problem is posted.
func claimAnnouncement(q *wire.WebhookQueue, alerts []Alert, p wire.ProblemID) (found bool) {
	for i := range alerts {
		a := &alerts[i]
		if !a.announces(p) {
			continue
		}
		until, claim := q.Seen[digest(a.Condition)], digest("claimed "+a.Condition)
		if until == 0 || q.Seen[claim] != 0 {
			continue
		}
		found = true
		if !a.Until.IsZero() && hasRoom(q) {
			q.Seen[claim] = until
		}
	}
	return found
}

// end queues the end of an open problem if it is due, and reports whether it has.
func (o *Outbox) end(now time.Time, q *wire.WebhookQueue, p wire.ProblemID) bool {
	since, absent := o.timers.absentSince[p]
	if !absent || now.Sub(since) < linger || len(q.Pending) >= MaxPending {
		return false
	}
	q.Pending = append(q.Pending, notification(now, p, "Resolved: "+title(p)+". The status has not listed it for five minutes.", true))
	o.Changed = true
	return true
}

// continues reports whether the status lists the problem, a later stage of it, or a symptom.
func continues(p wire.ProblemID, all []listed) bool {
	return slices.ContainsFunc(all, func(other listed) bool {
		stage := ruleOf(other.ProblemID).stage
		return other.ProblemID == p || ((stage == 0 || stage > ruleOf(p).stage) && sameIncident(p, other.ProblemID))
	})
}

// isSymptom reports whether the problem only accompanies one that is open, or a later stage that is listed.
func isSymptom(p wire.ProblemID, open []wire.ProblemID, all []listed) bool {
	isOpen := func(other wire.ProblemID) bool { return sameIncident(p, other) }
	isLater := func(other listed) bool { return ruleOf(other.ProblemID).stage > 0 && sameIncident(p, other.ProblemID) }
	return ruleOf(p).stage == 0 && (slices.ContainsFunc(open, isOpen) || slices.ContainsFunc(all, isLater))
}

// hasHeard reports whether the status has the nodes' reports, without which it lacks their problems.
func hasHeard(nodes []status.Node, leading time.Duration) bool {
	isAwaited := func(n status.Node) bool {
		return n.Mode == "" && !n.Left && n.LastSeenMS >= leading.Milliseconds() && leading < waitForNodes
	}
	return slices.ContainsFunc(nodes, func(n status.Node) bool { return n.Mode != "" }) && !slices.ContainsFunc(nodes, isAwaited)
}

// list has an entry for each subject and each effect of the status's problems.
func list(doc *status.Document) (all []listed) {
	add := func(p listed) {
		p.Subject = clip(p.Subject, maxSubject)
		p.muted = p.muted || ruleOf(p.ProblemID).muted
		all = append(all, p)
	}
	for _, p := range doc.Problems {
		if len(p.Subjects) == 0 && p.Kind != notServed {
			if p.About == "config" { // Its detail may quote the configuration file.
				p.Detail = ""
			}
			add(listed{Kind: p.Kind, detail: p.Detail, remedy: p.Remedy, command: p.Command})
		}
		for i, subject := range p.Subjects {
			one := listed{Kind: p.Kind, Subject: subject, remedy: p.Remedy, command: p.Command}
			if i > 0 { // The problem's command names its first subject.
				one.command = status.NewAdvice(p.Kind, subject).Command
			}
			if len(p.Subjects) == 1 {
				one.detail = p.Detail
			}
			add(one)
		}
		// The message about a hang may date from a time when a spare served all callers.
		postsEffects := p.Kind == notServed || p.Kind == unresponsive
		for _, a := range p.Effects {
			id := wire.ProblemID{Kind: notServed, Subject: a.Provider, Cause: a.Cause}
			if a.Cause == "global" || a.Cause == "per_ip" { // These limits belong to no provider.
				id.Subject = a.Cause
			}
			add(listed{ProblemID: id, remedy: a.Remedy, command: status.Describe(a.Cause).CommandFor(a.Provider, ""), muted: !postsEffects})
		}
	}
	return all
}

func title(p wire.ProblemID) string {
	text := status.NewAdvice(p.Kind).Text
	if p.Kind == notServed {
		text = status.Describe(p.Cause).Text
	}
	return inert.Replace(strings.TrimSuffix(text+": "+p.Subject, ": "))
}

func notification(now time.Time, p wire.ProblemID, text string, resolved bool) wire.Notification {
	at := now.UTC().Truncate(time.Second)
	id := digest(p.Kind + " " + text + " " + at.String())
	return wire.Notification{ID: id, Event: config.EventProblem, Time: at, Text: clip(strings.TrimSpace(text), maxText), ProblemID: p, Resolved: resolved}
}

func clip(text string, length int) string {
	return strings.ToValidUTF8(text[:min(len(text), length)], "")
}

// firstTime is the earlier time if there is one, or else now.
func firstTime(earlier, now time.Time) time.Time {
	if earlier.IsZero() {
		return now
	}
	return earlier
}
