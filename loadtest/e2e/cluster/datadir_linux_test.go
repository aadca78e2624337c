package cluster

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/clustertest"
	"apiproxy.internal/shared/status"
)

func TestRefusalNamesTheControllersFullDisk(t *testing.T) {
	t.Parallel()
	dir := mountVolume(t)
	b := start(t, 1, clustertest.Plan("alchemy", "{limit: 100, per: month}", []int{1}), func(o *cluster.Options) {
		o.Control = func(o *controller.Options) { o.DataDir = dir }
	})
	url := b.URL(0) + "/alchemy/bytes/1"
	serves := func() bool { return b.Get(url).Status == http.StatusOK }
	b.Eventually("the node serves", serves)
	free := fillVolume(t, dir)
	b.Eventually("a refusal names the disk", func() bool {
		a := b.Get(url)
		return a.Status == http.StatusServiceUnavailable && strings.Contains(a.Body, "its disk is full") && !strings.Contains(a.Body, "quota-exceeded")
	})
	b.Eventually("the status blames the disk", func() bool {
		return !serves() && slices.ContainsFunc(b.Controller.Status().Problems, func(p status.Problem) bool {
			return p.Kind == "disk_failing" && len(p.Effects) > 0 && p.Effects[0].Cause == "disk"
		})
	})
	free()
	b.Eventually("the node serves again", serves)
}
