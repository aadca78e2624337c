package endpoints

import (
	"bytes"
	"fmt"

	"github.com/valyala/fasthttp"
)

// statusNotice reloads itself, so that behind a balancer the controller's page returns by itself.
const statusNotice = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="refresh" content="5">
<title>%[1]s · API Proxy</title>
<h1>%[1]s</h1>
<p>%[2]s</p>
<p><a href="?format=json">This node's own status, as JSON</a></p>
</html>
`

func wantsPage(ctx *fasthttp.RequestCtx) bool {
	isBrowser := bytes.Contains(ctx.Request.Header.Peek("Accept"), []byte("text/html"))
	return isBrowser && string(ctx.QueryArgs().Peek("format")) != "json"
}

// serveStatusNotice tells a browser why it does not get the status page, which only controllers have.
func (h *Handler) serveStatusNotice(ctx *fasthttp.RequestCtx) {
	title := "The controller is unavailable"
	text := "The status page comes from the controller. Nodes keep serving with their last configuration and their own shares " +
		"of the limits. Check that the controller runs. This page reloads every five seconds."
	if h.IsLed() {
		title = "This is a node, not the controller"
		text = "The status page is at /status on the controller, by default on port 8090. If you came through a load balancer, " +
			"that cannot reach the controller. This page reloads every five seconds."
	}
	ctx.SetContentType("text/html; charset=utf-8")
	ctx.SetBodyString(fmt.Sprintf(statusNotice, title, text))
}
