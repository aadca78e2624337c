package evm

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// FailingPrefix begins the address of each FailingContract.
const FailingPrefix = "0xdead00"

// FailingContract is an address at which eth_call fails in seven blocks of eight. An even k
// reverts; the odd ones have the other errors of execution in turn.
func FailingContract(k int64) string { return fmt.Sprintf("%s%034x", FailingPrefix, k) }

// read is eth_call or eth_getBalance in a block. Letter case and the order of members do not matter.
func (b block) read(call Call) ([]byte, *Error) {
	var subject any
	if json.Unmarshal([]byte(strings.ToLower(string(call.param(0)))), &subject) != nil {
		return nil, badParams
	}
	value := digest(b.hash(), subject)
	if call.Method == "eth_getBalance" {
		return strconv.AppendQuote(nil, "0x1"+value[2:16]), nil
	}
	message, _ := subject.(map[string]any)
	to, _ := message["to"].(string)
	digits, failing := strings.CutPrefix(to, FailingPrefix)
	k, err := strconv.ParseInt(digits, 16, 64)
	// The blocks without a failure reveal an error that is reused for too long.
	if failing && err == nil && (b.number+k)%8 != 0 {
		return nil, executionError(k, value)
	}
	return strconv.AppendQuote(nil, value), nil
}

// executionError has the codes and messages of go-ethereum, and for the last one Nethermind's.
func executionError(k int64, value string) *Error {
	switch k % 6 {
	case 1:
		return &Error{Code: -32000, Message: "insufficient funds for gas * price + value"}
	case 3:
		return &Error{Code: -32000, Message: "out of gas"}
	case 5:
		return &Error{Code: -32015, Message: "VM execution error", Data: "revert"}
	}
	return &Error{Code: 3, Message: "execution reverted", Data: value}
}
