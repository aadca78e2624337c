package fakeprovider

import (
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// spent is a window that has no room for a request.
type spent struct {
	window string
	long   bool          // a period of a day or longer: to wait for it is no use
	limit  string        // units
	resets time.Duration // until there is room again, at the latest
	at     time.Time     // the same as an instant
}

// tooMany refuses a request in the words of the provider. That of Alchemy is for a whole
// request; a call of a batch is refused by rpcTooMany.
func tooMany(a *answer, p Provider, w spent) {
	switch p {
	case Zerion: // the same for all windows: only the counters say which
		writeJSON(a, http.StatusTooManyRequests, object{"errors": []object{{
			"title": "Too many requests", "detail": "Your request had been throttled",
		}}})
	case CoinGecko:
		code, message := http.StatusTooManyRequests, "You've exceeded the Rate Limit. Please visit https://www.coingecko.com/en/api/pricing to subscribe to our API plans for higher rate limits."
		if w.long {
			code, message = 10006, "You've reached "+w.limit+" calls limit."
		} else {
			a.Header().Set("X-Ratelimit-Limit", w.limit)
			a.Header().Set("X-Ratelimit-Remaining", "0")
			a.Header().Set("X-Ratelimit-Reset", w.at.UTC().Format("2006-01-02 15:04:05 -0700"))
		}
		writeJSON(a, http.StatusTooManyRequests, object{"status": object{"error_code": code, "error_message": message}})
	case Alchemy:
		if !w.long {
			a.Header().Set("Retry-After", "1")
		}
		writeJSON(a, http.StatusTooManyRequests, rpcResponse{Error: rpcTooMany(w)})
	case Etherscan: // all of its refusals are answers with status 200
		result := "Max calls per sec rate limit reached (" + w.limit + "/sec)"
		if w.long {
			result = "Max daily rate limit reached. " + w.limit + " (100%) of " + w.limit + " day/limit"
		}
		writeJSON(a, http.StatusOK, etherscanAnswer{"0", "NOTOK", result})
	default:
		a.Header().Set("Retry-After", strconv.Itoa(int(max(1, w.resets/time.Second))))
		writeJSON(a, http.StatusTooManyRequests, object{"error": fmt.Sprintf("the limit %s of %s is reached", w.window, w.limit)})
	}
}

// rpcTooMany is Alchemy's refusal. Its documents have 403 and -32600 for a month that
// is spent; what is seen is 429 for both. The text tells them apart.
func rpcTooMany(w spent) *rpcError {
	if w.long {
		return &rpcError{http.StatusTooManyRequests, "Monthly capacity limit exceeded. Visit https://dashboard.alchemy.com/settings/billing to upgrade your scaling policy for continued service."}
	}
	return &rpcError{http.StatusTooManyRequests, "Your app has exceeded its compute units per second capacity. If you have retries enabled, you can safely ignore this message. If not, check out https://docs.alchemy.com/reference/throughput"}
}

// etherscanAnswer is how Etherscan answers, refusals included.
type etherscanAnswer struct {
	Status  string `json:"status"` // "1" = fine
	Message string `json:"message"`
	Result  any    `json:"result"`
}
