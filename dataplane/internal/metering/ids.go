package metering

import (
	"math"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

var methodPath, idPath = []string{"method"}, []string{"id"}

// IDs returns those of a JSON-RPC call or response, or of each in a batch, as they are written. It
// returns no more than most.
func IDs(message []byte, most int) (ids [][]byte, batch bool) {
	jsonrpc.Elements(message, func(v []byte) bool {
		if id := jsonrpc.At(v, idPath); id != nil {
			ids = append(ids, id)
		}
		batch = true
		return len(ids) < most
	})
	if id := jsonrpc.At(message, idPath); id != nil {
		ids = append(ids, id)
	}
	return ids, batch
}

// ResponseIDs is nil for a message that a JSON-RPC provider has pushed.
func ResponseIDs(message []byte) [][]byte {
	if jsonrpc.At(message, methodPath) != nil { // mostly found without reading the parameters
		return nil
	}
	ids, _ := IDs(message, math.MaxInt)
	return ids
}
