package inbound

import (
	"errors"
	"slices"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/cache"
	"apiproxy.internal/dataplane/internal/codec/chatstream"
	"apiproxy.internal/dataplane/internal/outcome"
)

// AskForUsage follows LoadBody, and makes a chat stream state what it costs. A body for which the node
// has no memory passes as it is. It returns an error of the upload.
func (x *Request) AskForUsage() error {
	if x.Method != outcome.MethodPost || !chatstream.IsRoute(x.Request.Path) || x.Request.Calls || cache.Encoded(x.Request.Fields) {
		return nil
	}
	if !slices.ContainsFunc(x.Plan.Accounts, func(a *admission.Account) bool { return a.Prices.ReadsChatUsage() }) {
		return nil
	}
	err := x.holdBody()
	x.waited = x.env.Clock()
	if errors.Is(err, errNoMemory) || errors.Is(err, errTooLongToCheck) {
		return nil
	}
	if err != nil {
		x.FailedBody = err
		return err
	}
	edit, needed := chatstream.AskForUsage(x.wholeBody)
	if needed {
		x.usageEdit, x.BodyIn, x.Request.Streamed = &edit, int64(len(x.wholeBody)), false
		x.replaceWholeBody(edit.Apply(x.wholeBody))
	}
	return nil
}

// HasAddedUsage reports whether the provider is asked for a usage that the caller does not expect.
func (x *Request) HasAddedUsage() bool { return x.usageEdit != nil }

// UndoAskForUsage restores the caller's body. It needs HasAddedUsage.
func (x *Request) UndoAskForUsage() {
	x.replaceWholeBody(x.usageEdit.Undo(x.wholeBody))
	x.usageEdit = nil
}

func (x *Request) replaceWholeBody(body []byte) {
	x.wholeBody = body
	x.UseBody(body)
}
