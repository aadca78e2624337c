package fakeprovider

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
)

// Outage is a form of failure that the status alone does not show.
type Outage string

// These are the outages.
const (
	InternalError   Outage = "internal_error"   // JSON-RPC's -32603 for each call, with status 200
	MaintenancePage Outage = "maintenance_page" // an HTML page with status 200
	UnavailablePage Outage = "unavailable_page" // an HTML page with status 503 and Retry-After
	BlockPage       Outage = "block_page"       // a CDN's HTML page with status 403
)

var pageStatuses = map[Outage]int{
	MaintenancePage: http.StatusOK, UnavailablePage: http.StatusServiceUnavailable, BlockPage: http.StatusForbidden,
}

func (o Outage) isKnown() bool { return o == InternalError || pageStatuses[o] != 0 }

// ServeHTTP responds to any request with the outage.
func (o Outage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // A client that is gone gets nothing anyway.
	if o == InternalError {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(internalErrors(body))
		return
	}
	if o == UnavailablePage {
		w.Header().Set("Retry-After", "30")
	}
	w.Header().Set("Content-Type", "text/html; charset=UTF-8")
	w.WriteHeader(pageStatuses[o])
	_, _ = io.WriteString(w, "<!DOCTYPE html>\n<html><title>"+strings.ReplaceAll(string(o), "_", " ")+"</title></html>\n")
}

// internalErrors is the response to a call, or to a batch.
func internalErrors(body []byte) any {
	const internalError = -32603
	type call struct{ ID json.RawMessage }
	var calls []call
	if json.Unmarshal(body, &calls) != nil {
		var one call
		_ = json.Unmarshal(body, &one) // What is no call gets an error without an id.
		return rpcFailure(one.ID, internalError, "Internal error")
	}
	responses := make([]*rpcResponse, len(calls))
	for i, c := range calls {
		responses[i] = rpcFailure(c.ID, internalError, "Internal error")
	}
	return responses
}
