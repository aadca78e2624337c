package jsonrpc

import (
	"bytes"
	"slices"
)

// reverted is the error code of a call that was executed and reverted. It proves nothing by itself,
// because Alchemy also sends it for a block that a backend lacks.
const reverted = "3"

// executionErrors are parts of the messages with which go-ethereum, Nethermind, Besu, Erigon and
// Reth report that a call was executed and failed. The state of the block decides those.
var executionErrors = []string{
	"revert", "insufficient funds", "out of gas", "outofgas", "outoffunds", "vm execution error", "invalid opcode", "invalid jump",
	"stack underflow", "stack limit reached", "gas required exceeds", "intrinsic gas too low", "less than block base fee",
	"invalidfeopcode", "opcodenotfound", "invalidjump", "stackunderflow", "evm error: notactivated",
}

// backendErrors mark an error that is about the backend, whatever else it says.
var backendErrors = []string{"timeout", "missing trie", "missingtrie", "header not found", "block not found", "unknown block"}

// FailedExecution reports whether the response says that the call was executed and failed. In doubt it
// reports false: the call is then sent twice, whereas a backend's error would be stored for a whole block.
func (c *Call) FailedExecution(a *Answer) bool {
	if a.assigned || (string(c.Method) != "eth_call" && string(c.Method) != "eth_estimateGas") {
		return false
	}
	return SaysExecuted(a.Raw)
}

// SaysExecuted is FailedExecution for a response to any method.
func SaysExecuted(response []byte) bool {
	failure := bytes.ToLower(lookup(response, "error"))
	mentions := func(part string) bool { return bytes.Contains(failure, []byte(part)) }
	hasRevertCode := string(lookup(failure, "code")) == reverted
	if hasRevertCode && mentions("revert") { // The rest is the contract's text, which may have any words.
		return true
	}
	isExecuted := (hasRevertCode && hasOutput(failure)) || slices.ContainsFunc(executionErrors, mentions)
	return isExecuted && !slices.ContainsFunc(backendErrors, mentions)
}

// hasOutput reports whether an error's data are bytes that a contract has returned. "0x" has none.
func hasOutput(failure []byte) bool {
	data := lookup(failure, "data")
	return len(data) > len(`"0x"`) && bytes.HasPrefix(data, []byte(`"0x`))
}

// Negative is the value to store for a response that only the next block can change: a receipt that
// is still null, or the error of a failed execution. It is nil for other responses.
func (c *Call) Negative(a *Answer) []byte {
	switch {
	case a.Plain() && bytes.Equal(a.Result, null) && string(c.Method) == "eth_getTransactionReceipt":
		return a.Result
	case a.Error != nil && c.FailedExecution(a):
		return a.Error
	}
	return nil
}

// NegativeAnswer is the response for a value that Negative has returned.
func NegativeAnswer(stored []byte) Answer {
	if bytes.Equal(stored, null) {
		return Answer{Result: stored}
	}
	return Answer{Error: stored}
}

// nullable are the members that stay null on every chain.
var nullable = []string{`"to"`, `"contractAddress"`, `"creates"`, `"chainId"`}

// MayBeIncomplete reports whether a result is empty, as those of a pruned backend are, or has a null
// member that the chain may fill in later, as zkSync does with l1BatchNumber.
func MayBeIncomplete(result []byte) bool {
	if string(result) == `"0x"` || (len(result) >= 2 && result[0] != '"' && len(skipSpace(inner(result))) == 0) {
		return true
	}
	for rest := result; ; {
		before, after, found := bytes.Cut(rest, null)
		if !found {
			return false
		}
		member := bytes.TrimRight(before, ": \t\r\n")
		if !slices.ContainsFunc(nullable, func(name string) bool { return bytes.HasSuffix(member, []byte(name)) }) {
			return true
		}
		rest = after
	}
}
