package quota

// MaxRoom is the former name of MaxCapacity.
//
// Deprecated: use [MaxCapacity].
const MaxRoom = MaxCapacity

// MaxSuspects is the former name of MaxHeavyHitters.
//
// Deprecated: use [MaxHeavyHitters].
const MaxSuspects = MaxHeavyHitters

// Suspect is the former name of HeavyHitter.
//
// Deprecated: use [HeavyHitter].
type Suspect = HeavyHitter

// Verdict is the former name of Balance.
//
// Deprecated: use [Balance].
type Verdict = Balance

// Reports are the reports of a node by limit.
//
// Deprecated: use wire.LimitReports.
type Reports = map[string]Report

// Room is the former name of Capacity.
//
// Deprecated: use [Params.Capacity].
func (p Params) Room() int64 { return p.Capacity() }

// IsThin is Costs.IsThin for requests that cost one token.
//
// Deprecated: use [Costs.IsThin].
func IsThin(rate, burst int64, nodes int) bool { return Costs{}.IsThin(rate, burst, nodes) }
