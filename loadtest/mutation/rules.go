package mutation

// The packages that keep rules.
const (
	nodeLease     = "dataplane/internal/lease"
	nodeBreaker   = "dataplane/internal/breaker"
	nodeLimit     = "dataplane/internal/limit"
	nodeProxy     = "dataplane/internal/proxy"
	nodeMember    = "dataplane/internal/member"
	nodeTurn      = "dataplane/internal/cache/turn"
	ledger        = "controlplane/internal/ledger"
	leaderBreaker = "controlplane/internal/breaker"
	leader        = "controlplane/internal/leader"
	configstore   = "controlplane/internal/configstore"
	calendar      = "shared/calendar"
)

// Rules are those of docs/MODEL.md (limits), docs/DESIGN.md (invariants, breakers,
// purges), in this order.
var Rules = []Rule{
	// Limits: the rows of MODEL's table of events.
	{"A silent node's lease is counted from the moment at which it sent its newest answered report",
		nodeLease + "/lease.go", "l.until = a.Nonce + a.Lease", "l.until = a.Nonce + a.Lease + quota.Second", nodeLease, "TestLeaseRunsFromTheReport"},
	{"When a lease has ended, the node returns what is left of it",
		nodeLease + "/lease.go", "	if now >= l.until {\n		l.drop(now)\n	}\n", "", nodeLease, "TestEndedLeaseIsReturned"},
	{"The leader counts a silent node's lease from its answer, and a thousandth longer",
		ledger + "/account.go", "later(now, quota.Stretch(l.params.Reclaim()))", "later(now, l.params.Reclaim())", ledger, "TestSilence"},
	{"Burst tokens end 2 s after the newest answered report",
		nodeLease + "/lease.go", "if !l.aged && now >= l.renewed+quota.Fresh-early {", "if false {", nodeLease, "TestLeaseInSilence"},
	{"A node refuses answers to reports that are older than 2 s",
		nodeMember + "/member.go", "now-a.Nonce >= quota.Fresh || ", "", nodeMember, "TestLateAnswersHandNothingOver"},
	{"A node refuses answers from an earlier epoch",
		nodeLease + "/lease.go", "l.leaving || a.Term < l.last.Term || ", "l.leaving || ", nodeLease, "TestLeaseIsFenced"},
	{"A node refuses answers for an earlier incarnation",
		nodeLease + "/lease.go", "a.Nonce < l.start || ", "", nodeLease, "TestLeaseTakesEachAnswerOnce"},
	{"An answer counts once: duplicate and reordered answers change nothing",
		nodeLease + "/lease.go", "		l.received = a.Granted\n", "", nodeLease, "TestSumsCountOnce"},
	{"A bucket refuses from the moment at which its lease ends, without waiting for the report loop",
		nodeLease + "/lease.go", "	l.bucket.End(end)\n", "	_ = end\n", nodeLease, "TestLeaseInSilence"},
	{"A node gives up what it reports as returned",
		nodeLease + "/lease.go", "	l.held = left\n", "", nodeLease, "TestLeaseHandsBack"},
	{"A node that restarts without a leader gets no tokens",
		nodeLease + "/saved.go", "	l.reshape(now, 0)\n", "	l.reshape(now, s.Capacity)\n", nodeLease, "TestLeaseRestored"},
	{"A saved lease is ignored after its end",
		nodeLease + "/saved.go", "!s.Possible() || now >= s.Until {", "!s.Possible() {", nodeLease, "TestLeaseRestored"},
	{"What is new in a raised limit is given away only after the lead was confirmed",
		ledger + "/allocate.go", "	if l.raised > l.confirmed {\n", "	if false {\n", ledger, "TestRaisedAfterTheLeadIsLost"},
	{"A reduction is free only when the node has returned it",
		ledger + "/allocate.go", "		a.TargetRate = wanted\n", "		a.TargetRate = wanted\n		l.setHeld(m, quota.Holding{Rate: wanted, Capacity: m.held.Capacity})\n", ledger, "TestLowering"},
	{"When a limit is lowered, a node keeps capacity for its rate, whatever a silent node holds",
		ledger + "/allocate.go", "least+int64(more))", "0*least+int64(more))", "loadtest/sim", "TestLoweredWhileANodeIsSilent"},
	{"A leader takes a share from a silent node only if it has renewed its lock after the share ended",
		ledger + "/ledger.go", "	due := min(now, l.confirmed)\n", "	due := now\n", ledger, "TestOnlyAConfirmedLeaderTakesAway"},
	{"A leader that has not renewed its lock for 15 s answers nobody",
		ledger + "/ledger.go", "	return l.later == 0 && now < later(l.confirmed, Lead)\n", "	return l.later == 0\n", ledger, "TestOnlyALeaderAnswers"},
	{"A leader that hears of a later epoch never answers again",
		ledger + "/account.go", "			l.later = epoch\n", "", ledger, "TestTakeover"},
	{"A proof of death counts only for the incarnation that it names",
		ledger + "/ledger.go", "x.Incarnation >= m.incarnation && m.dead == 0", "m.dead == 0", ledger, "TestProofNamesAnIncarnation"},
	{"A node that reports more than its account allows must return everything",
		ledger + "/account.go", "	case h.Rate > m.held.Rate || h.Capacity > m.held.Capacity:\n", "	case false:\n", ledger, "TestNotDead"},
	{"A new leader grants nothing until all members have reported",
		ledger + "/ledger.go", "	l.unknown = quota.Holding{Rate: l.rate, Capacity: l.capacity}\n", "	l.unknown = quota.Holding{}\n", ledger, "TestTakeover"},
	{"If the list of members may be incomplete, nothing is free for 15 s",
		ledger + "/ledger.go", "		l.missing = later(lead, t.Missing)\n", "", ledger, "TestTakeoverWithoutList"},
	{"Tokens that are in a message are not granted a second time",
		ledger + "/allocate.go", "	has := r.Level + underway + part.Tokens\n", "	has := r.Level + part.Tokens + 0*underway\n", ledger, "TestWhatIsOnItsWayIsNotLentTwice"},
	{"A node gets a share only when it is in the stored list of members; the entry is written again until it is there",
		leader + "/members.go", "ordinal: 1, since: now}", "ordinal: 1, since: now, stored: true}", leader, "TestNoShareBeforeTheMemberIsStored"},

	// The cluster's breaker.
	{"Only evidence about the present generation counts",
		leaderBreaker + "/tally.go", "	if n.evidence.Generation != m.gen {\n		return\n	}\n", "", leaderBreaker, "TestOperator"},
	{"The cluster's breaker opens only if at least half of the nodes that use the provider see failures",
		leaderBreaker + "/transitions.go", " && 2*t.failing >= t.attempted", "", leaderBreaker, "TestWhatOpens"},
	{"Evidence of a silent node ends after 10 s",
		leaderBreaker + "/tally.go", "	if n.recent[stale] != nil {\n", "	if true {\n", leaderBreaker, "TestSilentAndDeadNodesHaveNoVoice"},
	{"One failed probe opens the breaker again",
		leaderBreaker + "/transitions.go", "		case m.tally.bad > 0:\n", "		case m.tally.bad > 1:\n", leaderBreaker, "TestOneFailedProbeReopens"},
	{"Reports of an incarnation count only in their order",
		leaderBreaker + "/machine.go", "	case n.Nonce <= rec.Nonce:\n", "	case false:\n", leaderBreaker, "TestReportsAreOrdered"},
	{"A new leader grants no permit until all nodes have reported",
		leaderBreaker + "/permits.go", "m.state != wire.BreakerHalfOpen || len(m.missing) > 0", "m.state != wire.BreakerHalfOpen", leaderBreaker, "TestNewLeaderWaits"},
	{"Permits go only to nodes that obey this leader",
		leaderBreaker + "/permits.go", "n.recent[late] != nil && n.Epoch == m.epoch && n", "n.recent[late] != nil && n", leaderBreaker, "TestReady"},
	{"A permit that did not reach a silent node ends",
		leaderBreaker + "/machine.go", "		rec.granted = 0\n", "", leaderBreaker, "TestWhatNeverReachedASilentNodeIsVoid"},
	{"A node applies newer generations only",
		nodeBreaker + "/cluster.go", "	if e.Compare(c.gen) <= 0 {\n", "	if false {\n", nodeBreaker, "TestOnlyNewerEntriesApply"},
	{"An unused permit ends a fixed time after the report that it answers",
		nodeBreaker + "/permits.go", "	expires := min(nonce, now) + int64(wire.PermitLease)\n", "	expires := now + 2*int64(wire.PermitLease) + 0*nonce\n", nodeBreaker, "TestGrants"},
	{"The result of a probe of an earlier generation does not count",
		nodeBreaker + "/breaker.go", "	if p.generation != b.generation {\n		return Transition{}\n	}\n	t := b.countLocked", "	t := b.countLocked", nodeBreaker, "TestLifeCycle"},
	{"A state that the node does not know counts as open",
		nodeBreaker + "/cluster.go", "	return outcome.Open\n}\n\n// later", "	return outcome.Closed\n}\n\n// later", nodeBreaker, "TestUnknownStateIsOpen"},

	// Purges.
	{"A node that does not find its last purge in the list clears its cache",
		nodeMember + "/purges.go", "	return []wire.Purge{{ID: list[len(list)-1].ID}}, true\n", "	return nil, true\n", nodeMember, "TestPurgesToDo"},
	{"An answer is not stored if a purge of its target came after its request",
		nodeTurn + "/entry.go", "Generation: t.generation, Changes", "Generation: t.store.Generation(), Changes", nodeProxy, "TestPurgeWhileAnAnswerIsOnItsWay"},
	{"An answer to a request from before a change is not stored after the change",
		nodeTurn + "/entry.go", "Changes: t.changes,", "Changes: t.store.Changes(t.key[:t.resource]),", nodeProxy, "TestChangeWhileAsked"},

	// The shared cache.
	{"An answer of a node that has not heard of a purge is not used after it",
		nodeTurn + "/tier.go", " || !t.shared.purges.Spare(e.Purge, e.Key)", "", nodeProxy, "TestNodesAndPurges"},
	{"A change through one node counts for what others have stored",
		nodeTurn + "/tier.go", "		t.shared.change != 0 && e.Change != t.shared.change ||", "		", nodeProxy, "TestNodesHearOfChanges"},
	{"An answer that contains a provider's key is not shared",
		"dataplane/internal/sharedcache/write.go", " || c.options.Leaks(e.Body)", "", nodeProxy, "TestNoKeyIsShared"},

	// Invariants of the request path.
	{"A refusal by one limit returns what the others took",
		nodeProxy + "/limits.go", "		x.snap.PerIP.Refund(x.perIPRef)\n", "", "loadtest/e2e/node", "TestRefusalGivesBackFairness"},
	{"A reload keeps the buckets",
		"dataplane/internal/snapshot/limits.go", "	if b == nil {\n", "	if true {\n", "dataplane/internal/snapshot", "TestReloadRefillsNothing"},
	{"Every request is recorded once",
		nodeProxy + "/proxy.go", "	if x.stream == nil {\n		p.finish(x)\n	}\n", "	p.finish(x)\n", nodeProxy, "TestStreamedAnswers"},
	{"A request that must not be sent twice uses no connection that was idle for more than 10 s",
		nodeProxy + "/attempt.go", "conn.Rested() && ", "false && ", nodeProxy, "TestRestedConnections"},

	// Plans of providers.
	{"What one window refuses, the other windows and the limit get back",
		nodeProxy + "/units.go", "	b.settle(now, price.Prices{})\n	return false\n", "	return false\n", nodeProxy, "TestWindowRefuses"},
	{"What was not sent costs nothing",
		nodeProxy + "/settle.go", "	case !sent, ", "	case ", nodeProxy, "TestNothingSentCostsNothing"},
	{"The end of a body for whose calls there are no units is not sent",
		nodeProxy + "/attempt.go", "x.bill.open && !p.payForMore(x, buf[:n])", "false", nodeProxy, "TestLongBodiesArePaidAsTheyPass"},
	{"Each call of a batch is charged by the code of its own answer",
		nodeProxy + "/settle.go", "answers[i].Code()", "200", nodeProxy, "TestCallsAreSettled"},
	{"A request that no window can ever pay is refused at once",
		nodeProxy + "/units.go", "b.price[i] > w.Most", "b.price[i] < 0", nodeProxy, "TestOverPlan"},
	{"A request that was refused because of the account goes on to the next one",
		nodeProxy + "/destination.go", "return p.takeNext(x, p.Clock(), x.left) || ", "return ", nodeProxy, "TestRefusedRequestsGoOn"},
	{"What may have been carried out is not sent to another upstream",
		nodeProxy + "/destination.go", "x.result.RequestWritten && !x.isRepeatable()", "false", nodeProxy, "TestFailedRequestLeavesServer"},
	{"One request alone takes no key out of use",
		"dataplane/internal/snapshot/key.go", "before != 0 && before != request|1", "before != 0", nodeProxy, "TestBadKeys"},
	{"What an operator has opened is not closed again by a node that has not heard of it",
		"controlplane/internal/closures/closures.go", "exists && before.opened && before.Compare(r.Generation) > 0", "false", "controlplane/internal/closures", "TestOpen"},
	{"Text in an answer is not believed if it also stands in the request",
		"dataplane/internal/signal/condition.go", " && !asked.has(p)", "", "dataplane/internal/signal", "TestEchoes"},
	{"What an answer says of an account is no failure of its provider",
		nodeProxy + "/meaning.go", "		x.result.Outcome = outcome.AttemptSuccess // ", "		// ", nodeProxy, "TestMeanings"},
	{"An answer that was under way at a boundary does not close the new period",
		"dataplane/internal/lease/window.go", "	if x.began != math.MinInt64 && asked < ", "	if x.began == math.MaxInt64 && asked < ", "dataplane/internal/lease", "TestLeft"},
	{"A provider's count gives units back only if nothing else was spent before the request",
		"shared/period/told.go", "l.quiet(t) && ", "", "shared/period", "TestTold"},
	{"A period begins once if its clock reading exists twice, the first time",
		calendar + "/calendar.go", "if change.IsZero() || at < change.Unix() {", "if change.IsZero() {", calendar, "TestPeriod"},
	{"In a month without the day of renewal, the last day is that day",
		calendar + "/calendar.go", "min(max(r.Day, 1), last)", "max(r.Day, 1)+0*last", calendar, "TestPeriod"},
	{"A built-in plan that a document uses is written into it",
		"shared/config/parse.go", "	doc.keepPlans()\n", "", "shared/config", "TestBuiltInPlans"},
}
