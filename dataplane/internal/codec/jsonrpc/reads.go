package jsonrpc

import (
	"bytes"
	"slices"
	"strings"
)

// otherReads change nothing, but have no rule for the cache. They are listed by name: in other
// APIs a method that begins with "get" may create an address or drain a filter.
var otherReads = strings.Fields(`
	trace_block trace_call trace_callMany trace_filter trace_get trace_rawTransaction
	trace_replayBlockTransactions trace_replayTransaction trace_transaction

	debug_traceBadBlock debug_traceBlock debug_traceBlockByHash debug_traceBlockByNumber
	debug_traceCall debug_traceCallMany debug_traceTransaction

	arbtrace_block arbtrace_call arbtrace_callMany arbtrace_filter arbtrace_get
	arbtrace_replayBlockTransactions arbtrace_replayTransaction arbtrace_transaction
	starknet_traceBlockTransactions starknet_traceTransaction

	getAccountInfo getBalance getBlock getBlockCommitment getBlockHeight getBlockProduction
	getBlockTime getBlocks getBlocksWithLimit getClusterNodes getEpochInfo getEpochSchedule
	getFeeForMessage getFirstAvailableBlock getGenesisHash getHealth getHighestSnapshotSlot
	getIdentity getInflationGovernor getInflationRate getInflationReward getLargestAccounts
	getLatestBlockhash getLeaderSchedule getMaxRetransmitSlot getMaxShredInsertSlot
	getMinimumBalanceForRentExemption getMultipleAccounts getProgramAccounts
	getRecentPerformanceSamples getRecentPrioritizationFees getSignatureStatuses
	getSignaturesForAddress getSlot getSlotLeader getSlotLeaders getStakeMinimumDelegation
	getSupply getTokenAccountBalance getTokenAccountsByDelegate getTokenAccountsByOwner
	getTokenLargestAccounts getTokenSupply getTransaction getTransactionCount getVersion
	getVoteAccounts isBlockhashValid minimumLedgerSlot simulateTransaction`)

func isRead(method []byte) bool {
	_, known := rules[string(method)]
	return known || slices.ContainsFunc(otherReads, func(name string) bool { return name == string(method) })
}

// IsKnownWrite reports whether the method's name begins with "send" after any namespace, as in
// eth_sendRawTransaction, eth_sendUserOperation and sendTransaction.
func (c *Call) IsKnownWrite() bool {
	name := c.Method[bytes.IndexByte(c.Method, '_')+1:]
	return bytes.HasPrefix(name, []byte("send"))
}

// IsSlow reports whether the call reads logs or traces, which can take many seconds.
func (c *Call) IsSlow() bool {
	return bytes.Contains(c.Method, []byte("Logs")) || bytes.Contains(c.Method, []byte("trace"))
}
