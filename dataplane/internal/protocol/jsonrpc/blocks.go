package jsonrpc

import (
	"bytes"
	"strconv"
)

// About says how a call names the block that its result depends on.
type About uint8

// The ways to name a block.
const (
	Constant About = iota // there is none
	Pending               // one that is not made yet, or that cannot be read
	Newest                // by a tag, or not at all
	Numbered              // by its number; for a range, the last one
	Hashed                // by its hash
	Mined                 // by a transaction in it: only the result tells which
)

// Subject is the block that a call is about.
type Subject struct {
	About  About
	Number uint64 // of Numbered
	IsHead bool   // the result tells which block is the newest
	// IsList marks logs and receipts: a backend that lacks the block may return too few, and no error.
	IsList bool
	// Pinnable marks a read of state at "latest", which gives the same result at the head's number.
	Pinnable bool
}

var latest = []byte(`"latest"`)

// Subject reads the parameters of a call of any method.
func (c *Call) Subject() (s Subject) {
	r, known := rules[string(c.Method)]
	switch {
	case r.mined:
		s.About = Mined
	case r.block > 0:
		v := parameter(c.Params, r.block)
		s = blockSubject(v)
		isLatest := bytes.Equal(v, latest)
		switch string(c.Method) {
		case "eth_getBlockByNumber":
			s.IsHead = isLatest
		case "eth_getBlockReceipts":
			s.IsList = true
		case "eth_call", "eth_getBalance", "eth_getCode", "eth_getStorageAt", "eth_getProof", "eth_getTransactionCount":
			s.Pinnable = isLatest
		}
	case string(c.Method) == "eth_getLogs":
		s = logsSubject(c.Params)
	case !known || r.class == Latest:
		s = Subject{About: Newest, IsHead: string(c.Method) == "eth_blockNumber"}
	case bytes.HasPrefix(c.Method, []byte("eth_get")):
		s.About = Hashed
	}
	return s
}

// hashLength is that of a hash in JSON: quotes, 0x and 64 digits.
const hashLength = 68

func blockSubject(v []byte) Subject {
	switch class := blockClass(v); {
	case class == Never:
		return Subject{About: Pending}
	case class == Latest:
		return Subject{About: Newest}
	case v[0] == '{' && string(lookup(v, "requireCanonical")) == "true":
		return Subject{About: Newest} // it fails once the block is replaced
	case v[0] == '{' && isHex(lookup(v, "blockHash")), len(v) == hashLength:
		return Subject{About: Hashed}
	case v[0] == '{':
		return blockSubject(lookup(v, "blockNumber"))
	case string(v) == `"earliest"`:
		return Subject{About: Constant}
	}
	if n, ok := quantity(v); ok {
		return Subject{About: Numbered, Number: n}
	}
	return Subject{About: Newest}
}

func logsSubject(params []byte) Subject {
	filter := parameter(params, 1)
	_, hasFrom := quantity(lookup(filter, "fromBlock"))
	to, hasTo := quantity(lookup(filter, "toBlock"))
	switch {
	case mayBePending(params):
		return Subject{About: Pending}
	case lookup(filter, "blockHash") != nil:
		return Subject{About: Hashed, IsList: true}
	case hasFrom && hasTo:
		return Subject{About: Numbered, Number: to, IsList: true}
	}
	return Subject{About: Newest, IsList: true}
}

// Evidence is the highest block that a result names. Hashes are digests; 0 = not named.
type Evidence struct {
	Number, Hash, Parent uint64
	// Provisional marks a preconfirmation, or a log that was removed.
	Provisional bool
}

// Evidence reads the result of a call. Only results that the chain dictates count, so that no
// caller can make one up.
func (c *Call) Evidence(result []byte) (e Evidence) {
	var number, hash []byte
	switch string(c.Method) {
	case "eth_blockNumber":
		e.Number, _ = quantity(result)
		return e
	case "eth_getBlockByNumber", "eth_getBlockByHash":
		return Header(result)
	case "eth_getTransactionReceipt", "eth_getTransactionByHash", "eth_getTransactionByBlockNumberAndIndex":
		number, hash = At(result, []string{"blockNumber"}), At(result, []string{"blockHash"})
	case "eth_getBlockReceipts":
		number, hash = At(result, []string{"0", "blockNumber"}), At(result, []string{"0", "blockHash"})
	case "eth_getLogs":
		if bytes.Contains(result, []byte(`"removed":true`)) {
			return Evidence{Provisional: true}
		}
		number, hash = last(result, `"blockNumber"`), last(result, `"blockHash"`)
	}
	return evidence(number, hash)
}

// Header reads a result that is a block.
func Header(result []byte) Evidence {
	e := evidence(At(result, []string{"number"}), At(result, []string{"hash"}))
	if e.Hash != 0 {
		e.Parent = digest(At(result, []string{"parentHash"}))
	}
	return e
}

func evidence(number, hash []byte) (e Evidence) {
	e.Hash = digest(hash)
	if hash != nil && e.Hash == 0 {
		return Evidence{Provisional: true}
	}
	e.Number, _ = quantity(number)
	return e
}

// last is the value of the last member of that name in a list of logs, which are in the order of
// their blocks and hold no free text.
func last(list []byte, quoted string) []byte {
	i := bytes.LastIndex(list, []byte(quoted))
	if i < 0 {
		return nil
	}
	n, err := name(list[i:])
	if err != nil {
		return nil
	}
	return At(list[i+n:], nil)
}

// quantity reads a block number. Larger ones than 60 bits are none, so that sums cannot overflow.
func quantity(v []byte) (n uint64, ok bool) {
	if !isHex(v) || len(v) > len(`"0x"`)+15 {
		return 0, false
	}
	n, err := strconv.ParseUint(string(v[3:len(v)-1]), 16, 64)
	return n, err == nil
}

// digest is FNV-1a of a hash; 0 for null and for zeros.
func digest(v []byte) uint64 {
	if len(v) < 2 || v[0] != '"' || len(bytes.Trim(v, `"0x`)) == 0 {
		return 0
	}
	sum := uint64(14695981039346656037)
	for _, c := range v {
		sum = (sum ^ uint64(c|0x20)) * 1099511628211
	}
	return max(sum, 1)
}

// appendPinned appends the parameters with the number Pin in place of the block.
func (c *Call) appendPinned(dst []byte) []byte {
	dst = append(dst, '[')
	block := rules[string(c.Method)].block
	for list, place := inner(c.Params), 1; ; place++ {
		v, rest, ok := element(list)
		if !ok {
			return append(dst, ']')
		}
		list = rest
		if place > 1 {
			dst = append(dst, ',')
		}
		if place == block {
			dst = append(strconv.AppendUint(append(dst, `"0x`...), c.Pin, 16), '"')
		} else {
			dst = append(dst, v...)
		}
	}
}
