// Package scripted is an upstream for tests that need exact control of each response. It reads
// JSON-RPC calls and batches, encodes results and errors, and waits. The test's script decides:
//
//	scripted.Upstream(t, func(q scripted.Request) scripted.Response {
//		return q.Respond(latency, func(evm.Call) scripted.Outcome { return scripted.Result(`"0x1"`) })
//	})
package scripted

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
)

// Hang is a delay that outlasts every test.
const Hang = 1000 * time.Hour

// Request has at least one call. That of a REST request has the path as its method.
type Request struct {
	*http.Request
	Calls          []evm.Call
	IsBatch        bool
	ResponseHeader http.Header
}

// Response is sent after its delay. The default status is 200.
type Response struct {
	Status   int
	Body     string
	Delay    time.Duration
	OnCancel func() // It is called if the client leaves during the delay, and may be nil.
}

// Upstream runs the script when a request arrives. Several requests can be in it at once.
func Upstream(t testing.TB, script func(Request) Response) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		response := script(Read(w, r))
		select {
		case <-time.After(response.Delay):
		case <-t.Context().Done():
		case <-r.Context().Done():
			if response.OnCancel != nil {
				response.OnCancel()
			}
			return
		}
		w.Header().Set("Content-Length", strconv.Itoa(len(response.Body)))
		w.WriteHeader(cmp.Or(response.Status, http.StatusOK))
		_, _ = io.WriteString(w, response.Body)
	})
}

// Read consumes the body of a request, for a handler that writes its response in parts.
func Read(w http.ResponseWriter, r *http.Request) Request {
	q := Request{Request: r, ResponseHeader: w.Header()}
	body, _ := io.ReadAll(r.Body)
	q.IsBatch = json.Unmarshal(body, &q.Calls) == nil
	if !q.IsBatch {
		q.Calls = []evm.Call{{ID: json.RawMessage("null"), Method: r.URL.Path}}
		_ = json.Unmarshal(body, &q.Calls[0])
	}
	return q
}

// Outcome is the result or the error of one call.
type Outcome struct {
	status        int
	member, value string
}

// Result is a success with this JSON value.
func Result(value string) Outcome { return Outcome{http.StatusOK, "result", value} }

// Error has its status for a single call. In a batch it comes under status 200.
func Error(status, code int, message string) Outcome {
	return Outcome{status, "error", fmt.Sprintf(`{"code":%d,"message":%q}`, code, message)}
}

// Whole responds to all calls of a request with one error that has no id.
func (o Outcome) Whole(delay time.Duration) Response {
	return Response{Status: o.status, Body: o.encode(json.RawMessage("null")), Delay: delay}
}

func (o Outcome) encode(id json.RawMessage) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%q:%s}`, id, o.member, o.value)
}

// Respond executes the calls in their order.
func (q Request) Respond(delay time.Duration, execute func(evm.Call) Outcome) Response {
	if !q.IsBatch {
		outcome := execute(q.Calls[0])
		return Response{Status: outcome.status, Body: outcome.encode(q.Calls[0].ID), Delay: delay}
	}
	var responses []string
	for _, c := range q.Calls {
		responses = append(responses, execute(c).encode(c.ID))
	}
	return Response{Status: http.StatusOK, Body: "[" + strings.Join(responses, ",") + "]", Delay: delay}
}
