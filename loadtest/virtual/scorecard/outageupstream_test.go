//go:build scorecard

package scorecard

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"apiproxy.internal/shared/host/hosttest"
)

// callErrors are Alchemy's errors, by the status that they have outside a batch.
var callErrors = map[int]string{
	429: `{"code":429,"message":"Your app has exceeded its compute units per second capacity."}`,
	500: serverError,
	503: serverError,
}

const serverError = `{"code":-32001,"message":"Unable to complete request at this time."}`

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
	server := &http.Server{Handler: outageUpstream{outageRun: r}}
	r.t.Cleanup(func() { server.Close() })
	listener, err := host.Listen(r.t.Context(), net.ListenConfig{}, ":80")
	if err != nil {
		r.t.Error(err)
		return server
	}
	go server.Serve(listener)
	return server
}

func (u outageUpstream) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	respond := u.respondToGet
	if u.setup.calls > 0 {
		respond = u.respondToCalls
	}
	status, body := respond(q)
	if status == hangs || status == refuses {
		<-q.Context().Done()
		return
	}
	time.Sleep(latency) // virtual
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	io.WriteString(w, body)
}

func (u outageUpstream) respondToGet(q *http.Request) (status int, body string) {
	read, err := strconv.Atoi(q.Header.Get(numberField))
	if err != nil {
		u.t.Errorf("%s: no caller has sent %s", u.name, q.URL)
	}
	status = u.attempt(read)
	if status != http.StatusOK {
		return status, "{}"
	}
	return status, `{"result":1}`
}

func (u outageUpstream) respondToCalls(q *http.Request) (status int, body string) {
	calls, isBatch := readCalls(q)
	ethereum := chain{genesis: u.start.Add(-time.Minute), blockTime: ethereumBlockTime}
	status = http.StatusOK
	var responses []string
	for _, c := range calls {
		callStatus := u.attemptCall(c)
		if callStatus == http.StatusOK {
			responses = append(responses, c.response("result", ethereum.result(c)))
			continue
		}
		responses = append(responses, c.response("error", callErrors[callStatus]))
		if !isBatch || (callStatus != http.StatusTooManyRequests && callStatus != http.StatusInternalServerError) {
			status = callStatus
		}
	}
	return status, rpcBody(responses, isBatch)
}

// attemptCall counts the node's own calls, such as polls for the head, as attempts of the first read.
func (u outageUpstream) attemptCall(c rpcCall) (status int) {
	var read int64
	if c.Method == "eth_getBalance" {
		read, _ = strconv.ParseInt(fmt.Sprint(c.Params[0]), 0, 64)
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
