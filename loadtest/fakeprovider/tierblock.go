package fakeprovider

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// tierHead is the result of eth_blockNumber: the chain stands still.
const tierHead = 0x134e82a

// tierBlock serves eth_getBlockByNumber with empty blocks. The head has always just been made.
func tierBlock(call rpcRequest) *rpcResponse {
	var params []any
	tag := ""
	if json.Unmarshal(call.Params, &params) == nil && len(params) == 2 {
		tag, _ = params[0].(string)
	}
	n, ok := map[string]uint64{"earliest": 0, "finalized": tierHead - 64, "safe": tierHead - 32, "latest": tierHead, "pending": tierHead}[tag]
	if digits, isHex := strings.CutPrefix(tag, "0x"); isHex {
		number, err := strconv.ParseUint(digits, 16, 63)
		n, ok = number, err == nil
	}
	switch {
	case !ok:
		return rpcFailure(call.ID, rpcInvalidParams, "Invalid params: [block, full transactions] is needed")
	case n > tierHead:
		return &rpcResponse{ID: call.ID, Result: json.RawMessage("null")}
	}
	return &rpcResponse{ID: call.ID, Result: object{
		"number": fmt.Sprintf("%#x", n), "hash": fmt.Sprintf("0x%064x", n+1), "parentHash": fmt.Sprintf("0x%064x", n), "transactions": []string{},
		"timestamp": fmt.Sprintf("%#x", time.Now().Unix()-12*int64(tierHead-n)),
	}}
}
