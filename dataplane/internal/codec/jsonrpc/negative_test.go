package jsonrpc

import (
	"fmt"
	"testing"
)

// The messages are those of Ethereum clients and vendors, and their classes are model-labelled.

// isStored reports whether an error of eth_call is stored as the call's own failure.
func isStored(t *testing.T, code int, message, data string) bool {
	t.Helper()
	var b Batch
	if err := b.Parse([]byte(`{"jsonrpc":"2.0","id":1,"method":"eth_call","params":[{"to":"0x1"},"latest"]}`)); err != nil {
		t.Fatal(err)
	}
	b.AskAll()
	if data != "" {
		data = `,"data":` + data
	}
	answers := make([]Answer, 1)
	if _, err := b.ParseAnswer(fmt.Appendf(nil, `{"jsonrpc":"2.0","id":1,"error":{"code":%d,"message":%q%s}}`, code, message, data), answers); err != nil {
		t.Fatal(err)
	}
	return b.Calls[0].Negative(&answers[0]) != nil
}

func TestOwnFailuresAreStored(t *testing.T) {
	const output = `"0x08c379a0"`
	for _, e := range []struct {
		code          int
		message, data string
	}{
		// go-ethereum
		{3, "execution reverted: Dai/insufficient-balance", output},
		{3, "execution reverted", `"0x"`},
		{-32000, "execution reverted", ""},
		{-32000, "out of gas", ""},
		{-32000, "invalid opcode: INVALID", ""},
		{-32000, "stack limit reached 1024 (1023)", ""},
		{-32000, "gas required exceeds allowance (0)", ""},
		{-32000, "err: insufficient funds for gas * price + value (supplied gas 50000000)", ""},
		// Alchemy
		{3, "execution reverted", ""},
		// Reth
		{-32003, "out of gas: gas exhausted during memory expansion: 50000000", ""},
		{-32003, "EVM error OutOfGas", ""},
		{-32003, "EVM error: OutOfFunds", ""},
		{-32603, "EVM error InvalidFEOpcode", ""},
		{-32003, "EVM error: OpcodeNotFound", ""},
		{-32003, "EVM error: NotActivated", ""},
		{-32003, "EVM error: InvalidJump", ""},
		{-32003, "EVM error: StackUnderflow", ""},
		// Besu and Nethermind
		{3, "Execution reverted", output},
		{-32004, "Insufficient funds for transfer", ""},
		{-32015, "VM execution error.", `"revert"`},
		// These are made up: a contract's text that sounds like a backend's, and output without the word.
		{3, "execution reverted: timeout", ""},
		{3, "execution reverted: Unknown block", output},
		{3, "failed", output},
	} {
		if !isStored(t, e.code, e.message, e.data) {
			t.Errorf("%v is not stored", e)
		}
	}
}

func TestNoErrorOfABackendIsStoredUnderAnyCode(t *testing.T) {
	for _, message := range []string{
		// The backend lacks the block or its state.
		"Unknown block",
		"block not found with number 0x1234abc",
		"Block 123 not processed yet. Please try again.",
		"header for hash not found",
		"missing trie node 3b70737c (path )",
		"required historical state unavailable (reexec=128)",
		"block not found: hash 0x230d",
		"pruned history unavailable",
		"4294967295 could not be found",
		"Error:\n  No state available for block 82906240\n",
		"World state unavailable",
		"Invalid block param (block not found)",
		"Block with such an ID doesn't exist yet",
		"cannot query unfinalized data",
		"request beyond head block",
		"invalid block height",
		// A limit is reached, or the fault passes.
		"Your app has exceeded its compute units per second capacity.",
		"Monthly capacity limit exceeded.",
		"request limit reached",
		"Exceeded the quota usage",
		"execution aborted (timeout = 5s)",
		"execution timeout",
		"we can't execute this request",
		"internal eth error",
		"context canceled",
		"ApiKeyNotActivated", // It is made up, and contains a word of Reth's.
	} {
		for _, code := range []int{3, 26, 429, -32000, -32003, -32015, -32603} {
			for _, data := range []string{"", "null", `"0x"`, `"try again"`, `{"block":"0x230d"}`} {
				if isStored(t, code, message, data) {
					t.Errorf("%q is stored with the code %d and the data %s", message, code, data)
				}
			}
		}
	}
}

func TestWordsAboutTheBackendOutrankOtherSigns(t *testing.T) {
	if isStored(t, 3, "Unknown block", `"0x230d"`) {
		t.Error("the number of a missing block counts as a contract's output")
	}
	if isStored(t, -32015, "VM execution error.", `"MissingTrieNode"`) {
		t.Error("missing state counts as a failed execution")
	}
}
