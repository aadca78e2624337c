// Package chain decides how long a cached JSON-RPC result may be served.
//
// No fixed lifetime fits. A balance at "latest" is valid until the next block, a receipt until a
// reorganisation (reorg) replaces its block, and a finalized block for ever. So a node tracks each
// blockchain in a Chain, and judges a cached result again at every use.
//
// # One result
//
// Package turn makes four calls for a result; the example shows them.
//
//  1. View, before the request is sent, copies the state of the chain.
//  2. Observe learns from any block that the response names.
//  3. Stamp compares the chain with the View. It either refuses to cache the result, or returns
//     the Stamp to store with it.
//  4. Life, at each lookup, compares the Stamp with the chain and returns the lifetime.
//
// A result that the chain knows nothing about lives for latest_ttl.
//
// # Two sources
//
// Responses to callers cost nothing, but may come from a backend that is behind or wrong. They move
// the head (head.go).
//
// With `chain: evm` the node also polls the head. A poll costs quota, and proves which blocks are
// canonical and final (trace.go sends it, canonical.go applies it). Steady polls run only while they save
// more quota than they cost: poll.go starts them by an estimate, and savings.go stops them by the real count.
//
// # Three ways to invalidate
//
// Besides a new head, three events end results. Each includes the one before.
//
//   - endLatest: there may be a newer block. Results at "latest" end.
//   - suspectReorg: recent blocks may have been replaced. Results about them end too, until a poll
//     confirms their blocks.
//   - reset: cached results may be of another chain, as when a development chain restarts, a spare has
//     another chain id, or finalDepth was too small. All results about blocks end.
//
// Times and durations are nanoseconds of the node's clock, and are passed as arguments. The package
// does no I/O except through a Source. It is safe for concurrent use: the unexported methods of Chain
// expect its lock to be held, unless they take it themselves.
package chain
