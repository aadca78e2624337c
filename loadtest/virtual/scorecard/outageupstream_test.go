//go:build scorecard

package scorecard

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"

	"apiproxy.internal/loadtest/fakeprovider/evm"
	"apiproxy.internal/loadtest/internal/scripted"
	"apiproxy.internal/shared/host/hosttest"
)

// These are Alchemy's errors.
var (
	throttled   = evm.Error{Code: 429, Message: "Your app has exceeded its compute units per second capacity."}
	serverError = evm.Error{Code: -32001, Message: "Unable to complete request at this time."}
)

// outageUpstream fails as its cell says, unless it is the healthy spare.
type outageUpstream struct {
	*outageRun
	healthy bool
}

func (r *outageRun) provide(host *hosttest.Host) {
	server := r.listen(host)
	if r.failure.status == refuses {
		r.sleepUntil(0)
		server.Close()
		r.sleepUntil(r.ends)
		r.listen(host)
	}
}

func (r *outageRun) listen(host *hosttest.Host) *http.Server {
	server := &http.Server{Handler: scripted.Upstream(r.t, outageUpstream{outageRun: r}.respond)}
	r.t.Cleanup(func() { server.Close() })
	listener, err := host.Listen(r.t.Context(), net.ListenConfig{}, ":80")
	if err != nil {
		r.t.Error(err)
		return server
	}
	go server.Serve(listener)
	return server
}

func (u outageUpstream) respond(q scripted.Request) scripted.Response {
	respond := u.respondToGet
	if u.setup.calls > 0 {
		respond = u.respondToCalls
	}
	response := respond(q)
	if response.Status == hangs || response.Status == refuses {
		return scripted.Response{Delay: scripted.Hang}
	}
	return response
}

func (u outageUpstream) respondToGet(q scripted.Request) scripted.Response {
	read, err := strconv.Atoi(q.Header.Get(numberField))
	if err != nil {
		u.t.Errorf("%s: no caller has sent %s", u.name, q.URL)
	}
	status := u.attempt(read)
	if status != http.StatusOK {
		return scripted.Response{Status: status, Body: "{}", Delay: latency}
	}
	return scripted.Response{Status: status, Body: `{"result":1}`, Delay: latency}
}

func (u outageUpstream) respondToCalls(q scripted.Request) scripted.Response {
	ethereum := chain{genesis: u.start.Add(-time.Minute), blockTime: ethereumBlockTime}
	statusOfAll := http.StatusOK // A failure other than 429 and 500 concerns the whole batch.
	response := q.Respond(latency, func(c evm.Call) scripted.Outcome {
		status := u.attemptCall(c)
		switch {
		case status == http.StatusOK:
			return scripted.Result(ethereum.result(c))
		case status == http.StatusTooManyRequests:
			return scripted.Error(status, throttled.Code, throttled.Message)
		case status != http.StatusInternalServerError:
			statusOfAll = status
		}
		return scripted.Error(status, serverError.Code, serverError.Message)
	})
	if q.IsBatch {
		response.Status = statusOfAll
	}
	return response
}

// attemptCall counts the node's own calls, such as polls for the head, as attempts of the first read.
func (u outageUpstream) attemptCall(c evm.Call) (status int) {
	var read int64
	if c.Method == "eth_getBalance" {
		read, _ = strconv.ParseInt(fmt.Sprint(param(c, 0)), 0, 64)
	}
	return u.attempt(int(read))
}

func (u outageUpstream) attempt(read int) (status int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.figures["attempts"]++
	if u.healthy {
		return http.StatusOK
	}
	status = u.status(read, u.attempts[read], time.Since(u.start))
	u.attempts[read]++
	if status != http.StatusOK {
		u.figures["failed"]++
	}
	return status
}
