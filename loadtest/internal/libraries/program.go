package libraries

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// PollingInterval is how often ethers and viem request Ethereum's block number.
const PollingInterval = 4 * time.Second

// Reads is the number of contracts that a Program reads in each block.
const Reads = 5

// Program watches the blocks of a fake chain with a library, and checks its results.
type Program struct {
	Library Library
	URL     string
	Chain   evm.Chain

	lastID atomic.Int64
	seen   int64
}

// Poll requests the block number and, if it has risen, reads the contracts at "latest".
func (p *Program) Poll(ctx context.Context) error {
	results, err := p.post(ctx, evm.Call{Method: "eth_blockNumber"})
	if err != nil {
		return err
	}
	number, err := strconv.ParseInt(strings.Trim(results[0], `"`), 0, 64)
	if err != nil || number <= p.seen {
		return err
	}
	p.seen = number
	var calls []evm.Call
	for contract := range Reads {
		calls = append(calls, p.Library.readOf(contract))
	}
	if p.Library.checksNetwork {
		calls = append(calls, evm.Call{Method: "eth_chainId"})
	}
	if p.Library.batches {
		return p.read(ctx, calls...)
	}
	failures := make([]error, len(calls))
	var all sync.WaitGroup
	for i, c := range calls {
		all.Go(func() { failures[i] = p.read(ctx, c) })
	}
	all.Wait()
	return errors.Join(failures...)
}

func (l Library) readOf(contract int) evm.Call {
	members := []string{fmt.Sprintf(`"to":"0xAbCdEf%034x"`, contract), `"data":"0x18160ddd"`}
	if l.lowersAddress {
		members[0] = strings.ToLower(members[0])
	}
	if l.dataFirst {
		slices.Reverse(members)
	}
	return evm.Call{Method: "eth_call", Params: []json.RawMessage{[]byte("{" + strings.Join(members, ",") + "}"), []byte(`"latest"`)}}
}

// read fails if a result is wrong, or older than the block number that the program has seen.
func (p *Program) read(ctx context.Context, calls ...evm.Call) error {
	results, err := p.post(ctx, calls...)
	for i, got := range results {
		correct := false
		for head := p.seen; head <= p.Chain.Head(time.Now()); head++ {
			want, _ := p.Chain.Result(calls[i], head)
			correct = correct || got == string(want)
		}
		if !correct {
			return fmt.Errorf("%s: %s returned %q, which is not of block %d or a later one", p.Library.Name, calls[i].Method, got, p.seen)
		}
	}
	return err
}

// post sends one request, and returns the results in the order of the calls.
func (p *Program) post(ctx context.Context, calls ...evm.Call) ([]string, error) {
	count := int64(len(calls))
	firstID := p.lastID.Add(count) - count + 1
	var texts []string
	for i, c := range calls {
		texts = append(texts, p.Library.encode(firstID+int64(i), c))
	}
	body := strings.Join(texts, ",")
	if count > 1 {
		body = "[" + body + "]"
	}
	text, err := p.Library.send(ctx, http.MethodPost, p.URL, body, "Content-Type: application/json", "Content-Length: "+strconv.Itoa(len(body)))
	if err != nil {
		return nil, err
	}
	if count == 1 {
		text = fmt.Appendf(nil, "[%s]", text)
	}
	var responses []struct {
		ID     int64
		Result json.RawMessage
	}
	if err := json.Unmarshal(text, &responses); err != nil {
		return nil, err
	}
	results := make([]string, count)
	for _, r := range responses {
		if r.ID < firstID || r.ID >= firstID+count {
			return nil, fmt.Errorf("%s: the id %d is of another request", p.Library.Name, r.ID)
		}
		results[r.ID-firstID] = string(r.Result)
	}
	return results, nil
}

func (l Library) encode(id int64, c evm.Call) string {
	var list []string
	for _, param := range c.Params {
		list = append(list, string(param))
	}
	params := `,"params":[` + strings.Join(list, ",") + "]"
	if l.omitsParams && list == nil {
		params = ""
	}
	if l.envelope == spaced {
		params = strings.NewReplacer(",", ", ", ":", ": ").Replace(params)
	}
	return fmt.Sprintf(l.envelope, id, c.Method, params)
}
