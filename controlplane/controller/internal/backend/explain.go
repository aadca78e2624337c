package backend

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// askTime is how long a node may take to answer a question.
const askTime = time.Second

// Explain asks all nodes for the requests with an id.
func (b *Backend) Explain(ctx context.Context, requestID string) (found []explain.Request, silent []string) {
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, node := range b.Listening() {
		asked.Go(func() {
			answer, err := b.AskNode(ctx, node, wire.Explain{Head: wire.Now(), RequestID: requestID})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent = append(silent, node)
			}
			found = append(found, answer.Requests...)
		})
	}
	asked.Wait()
	for i := range found {
		found[i].Words()
	}
	slices.SortFunc(found, func(a, b explain.Request) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.Node, b.Node)) })
	slices.Sort(silent)
	return found, silent
}

// Preview asks a node how a request would be answered.
func (b *Backend) Preview(ctx context.Context, q explain.Question) (r explain.Request, err error) {
	nodes := b.Listening()
	if q.Node != "" && !slices.Contains(nodes, q.Node) {
		return r, fmt.Errorf("%w: there is no node %.64q; /api/v1/nodes lists them", httpapi.ErrUnknown, q.Node)
	}
	if len(nodes) == 0 {
		return r, fmt.Errorf("%w: no node is available", httpapi.ErrConflict)
	}
	node := cmp.Or(q.Node, nodes[0])
	answer, err := b.AskNode(ctx, node, wire.Explain{Head: wire.Now(), Preview: &q})
	switch {
	case err != nil:
		return r, fmt.Errorf("%w: the node %s does not respond: %w", httpapi.ErrConflict, node, err)
	case answer.Wrong != "":
		return r, config.Problem{Message: answer.Wrong}
	case len(answer.Requests) != 1:
		return r, fmt.Errorf("%w: the node %s has sent no preview", httpapi.ErrConflict, node)
	}
	r = answer.Requests[0]
	r.Words()
	return r, nil
}

// Listening are the nodes that are there, by id.
func (b *Backend) Listening() (ids []string) {
	for _, n := range b.Status().Nodes {
		if n.State != status.Gone {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// AskNode sends a request to a node and waits up to askTime for its response.
func (b *Backend) AskNode(ctx context.Context, node string, question wire.Explain) (answer wire.Explained, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	data, err := b.Broker.Ask(ctx, node, wire.Encode(question))
	if err != nil {
		return answer, err
	}
	return wire.Decode[wire.Explained](data)
}
