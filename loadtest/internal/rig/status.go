package rig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apiproxy.internal/shared/status"
)

// Status is what a server says of itself and its cluster.
func (s *Server) Status(ctx context.Context) (doc status.Document, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL()+"/status?format=json", http.NoBody)
	if err != nil {
		return doc, err
	}
	request.Close = true // A server that stops would wait for the connection.
	if s.isController() && s.cluster.Token != "" {
		request.Header.Set("Authorization", "Bearer "+s.cluster.Token)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return doc, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return doc, fmt.Errorf("the status of %s: %s", s.Name, response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&doc)
	return doc, err
}

// AwaitNodes waits until a running controller sees exactly so many nodes live, with their leases
// and at the newest revision.
func (c *Cluster) AwaitNodes(ctx context.Context, count int) error {
	i := slices.IndexFunc(c.Controllers, (*Server).Running)
	if i < 0 {
		return errors.New("no controller is running")
	}
	var doc status.Document
	var err error
	reached := Poll(ctx, Patience, 20*time.Millisecond, func() bool {
		doc, err = c.Controllers[i].Status(ctx)
		return err == nil && len(followers(doc)) == count
	})
	if reached {
		return nil
	}
	return errors.Join(fmt.Errorf("the controller does not see %d nodes with their leases but %+v", count, doc.Nodes), err, ctx.Err())
}
