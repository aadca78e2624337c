package fakeprovider

import (
	"io"
	"net/http"
	"strings"
)

// refusesInText reports whether a route states a bad key or a spent month without JSON.
func (t target) refusesInText() bool {
	return t.provider == Alchemy && strings.HasPrefix(t.path, "/nft/v3/")
}

// writeMislabelledText sends plain text with the content type of JSON, as Alchemy does.
func writeMislabelledText(a *answer, status int, text string) {
	a.Header().Set("Content-Type", "application/json")
	a.WriteHeader(status)
	_, _ = io.WriteString(a, text) // It fails only when the client is gone.
}

// refuseKey responds to a request whose key is wrong or revoked.
func refuseKey(a *answer, t target) {
	if t.refusesInText() {
		writeMislabelledText(a, http.StatusUnauthorized, "Must be authenticated!")
		return
	}
	unauthorized(a, t.provider)
}

// refuseForQuota responds to a request for which a window has no room.
func refuseForQuota(a *answer, t target, w spent) {
	if w.long && t.refusesInText() {
		writeMislabelledText(a, http.StatusTooManyRequests, rpcTooMany(w).Message)
		return
	}
	tooMany(a, t.provider, w)
}

// callRefusal is the error of the i-th call if the account lacks its quota or its method, and otherwise nil.
func (a *answer) callRefusal(i int, method string) *rpcError {
	if full := a.bill.refusedCall(i); full != nil {
		return rpcTooMany(*full)
	}
	isTrace := strings.HasPrefix(method, "trace_") || strings.HasPrefix(method, "debug_")
	if isTrace && a.tier == "free" && a.bill.refuses {
		return &rpcError{rpcInvalidRequest, method + " is not available on the Free tier - upgrade to Pay As You Go, or Enterprise for access."}
	}
	return nil
}
