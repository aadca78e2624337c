package endpoints

import (
	"io"
	"regexp"

	"github.com/valyala/fasthttp"

	"apiproxy.internal/shared/config"
)

// usedPath matches the two routes of the controller's API that set a total, so that the same commands work at both.
var usedPath = regexp.MustCompile(`^/api/v1/(accounts|budgets)/([^/]+)/([^/]+)/windows/([^/]+)/used$`)

// maxUsed bounds the body of such a request, in bytes.
const maxUsed = 1 << 10

// usedBody is the request and the response.
type usedBody struct {
	Used config.Units `json:"used"`
}

// serveUsed sets the total of a period after a standalone node was restored.
func (h *Handler) serveUsed(ctx *fasthttp.RequestCtx) {
	switch {
	case !ctx.IsPut():
		ctx.Response.Header.Set("Allow", "PUT")
		serveProblem(ctx, fasthttp.StatusMethodNotAllowed, "use PUT")
		return
	case !isLocal(ctx):
		serveProblem(ctx, fasthttp.StatusForbidden, "a node accepts totals from its own host only")
		return
	case h.clustered():
		serveProblem(ctx, fasthttp.StatusConflict, "this node is part of a cluster; send the total to the controller")
		return
	}
	names := usedPath.FindStringSubmatch(string(path(ctx)))
	w, found := findWindow(h.Snapshot().Document, names[1], names[2], names[3], names[4])
	if !found {
		serveProblem(ctx, fasthttp.StatusNotFound, "there is no such window; /status lists the accounts and budgets")
		return
	}
	body, err := readUsed(ctx.RequestBodyStream())
	if err != nil {
		serveProblem(ctx, fasthttp.StatusUnprocessableEntity, err.Error())
		return
	}
	if err := h.SetUsed(w, body.Used); err != nil {
		serveProblem(ctx, fasthttp.StatusConflict, err.Error())
		return
	}
	serveJSON(ctx, body)
}

// findWindow finds a window of the account PROVIDER/LABEL, or of the budget CALLER/PROVIDER.
func findWindow(doc *config.Document, kind, first, second, window string) (config.Window, bool) {
	account := ""
	if _, exists := doc.Providers[first]; exists && kind == "accounts" {
		for _, a := range doc.ProviderAccounts(first) {
			if a.Label == second {
				account = a.Name
			}
		}
	}
	for _, w := range doc.Windows() {
		isBudget := kind == "budgets" && w.Caller == first && w.Provider == second
		if w.Of == window && (isBudget || (account != "" && w.Account == account)) {
			return w, true
		}
	}
	return config.Window{}, false
}

func readUsed(body io.Reader) (r usedBody, err error) {
	r.Used = -1
	if body != nil {
		var text []byte
		if text, err = io.ReadAll(io.LimitReader(body, maxUsed)); err == nil {
			err = config.Decode(text, "", &r)
		}
	}
	if err == nil && r.Used < 0 {
		err = config.Problems{{Path: "used", Message: "is missing or negative", Remedy: "write the units that are used in this period"}}
	}
	return r, err
}
