package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"apiproxy.internal/deploy/oneprocess"
	"apiproxy.internal/shared/files/durable"
)

// retireOtherNodes starts and stops the further nodes that allinone has left in the data directory.
// After a crash, only their folders know which part of their shares is unspent. The folders are
// then moved aside, so that this happens once.
func retireOtherNodes(ctx context.Context, common oneprocess.Common, g oneprocess.Group) error {
	var others oneprocess.Group
	var err error
	for i := 1; err == nil && durable.Exists(filepath.Join(common.Dir, oneprocess.NodeID(i))); i++ {
		n, startErr := startNode(common, g.Controller, i, "127.0.0.1:0")
		if startErr == nil {
			others.Nodes = append(others.Nodes, n)
		}
		err = startErr
	}
	if len(others.Nodes) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, oneprocess.StartPatience)
	defer cancel()
	g.Nodes = slices.Concat(g.Nodes, others.Nodes)
	if err == nil && g.WaitConverged(ctx, len(g.Nodes)) != nil {
		err = errors.New("timed out waiting for them to report to the controller")
	}
	err = errors.Join(err, others.Stop(context.WithoutCancel(ctx)))
	if err != nil {
		return err
	}
	for _, n := range slices.Backward(others.Nodes) { // An interruption leaves no gap in the numbers.
		folder := filepath.Join(common.Dir, n.ID())
		err = errors.Join(os.RemoveAll(folder+".retired"), os.Rename(folder, folder+".retired"))
		if err != nil {
			return err
		}
	}
	return nil
}
