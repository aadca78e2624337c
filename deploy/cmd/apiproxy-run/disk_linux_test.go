package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
)

func mountDisk(t *testing.T, size string) string {
	t.Helper()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		if os.Getenv("CI") != "" {
			t.Fatalf("cannot mount a small disk: %v; in CI nothing is skipped", err)
		}
		t.Skipf("SKIP: cannot mount a small disk: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

func TestLogsLeaveRoomAndTheStatusNamesTheDisk(t *testing.T) {
	newFolder(t)
	dir := mountDisk(t, "4m")
	resize := func(size string) { testkit.Must(t, syscall.Mount("", dir, "", syscall.MS_REMOUNT, "size="+size)) }
	p := &proxy{stdout: io.Discard, stderr: io.Discard}
	_, err := p.readSettings(append([]string{"--data-dir", dir}, anyPorts...))
	testkit.Must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	g, err := p.start(ctx)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, g.Stop(ctx)) }()
	addr := g.Nodes[0].Addr().String()
	await := func(what string, holds func() bool) {
		t.Helper()
		for !holds() {
			select {
			case <-ctx.Done():
				t.Fatalf("never: %s; problems: %+v", what, g.Controller.Status().Problems)
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
	get := func(path string) string {
		response, err := http.Get("http://" + addr + path)
		testkit.Must(t, err)
		body, err := io.ReadAll(response.Body)
		testkit.Must(t, err)
		testkit.Must(t, response.Body.Close())
		return string(body)
	}
	isListed := func(kind, subject string) bool {
		return slices.ContainsFunc(g.Controller.Status().Problems, func(p status.Problem) bool {
			return p.Kind == kind && slices.Contains(p.Subjects, subject)
		})
	}
	logSize := func() int64 {
		info, err := os.Stat(filepath.Join(dir, "logs", "node-1", "access.log"))
		testkit.Must(t, err)
		return info.Size()
	}
	controller := fmt.Sprint("controller ", g.Controller.Addr())

	expectKey(t, addr, "one")
	await("both disks are low", func() bool { return isListed("disk_low", "node-1") && isListed("disk_low", controller) })
	await("lines are dropped", func() bool { return !strings.Contains(get("/metrics"), "api_proxy_log_dropped_total 0") })
	if size := logSize(); size != 0 {
		t.Errorf("the log has taken %d bytes of the reserve", size)
	}

	write(t, filepath.Join(dir, "ballast"), strings.Repeat("x", int(durable.Free(dir))-256<<10))
	await("the disk is full", func() bool { return isListed("disk_failing", controller) })

	resize("200m")
	await("logging resumes", func() bool { return get("/weather/today") == "one" && logSize() > 0 })
	await("the problems end", func() bool { return len(g.Controller.Status().Disks) == 0 })
}

func TestStartNamesAFullDisk(t *testing.T) {
	newFolder(t)
	dir := mountDisk(t, "4k")
	write(t, filepath.Join(dir, "ballast"), "x")
	var said strings.Builder
	code := run(append([]string{"--data-dir", dir}, anyPorts...), io.Discard, &said)
	if code == 0 || !strings.Contains(said.String(), "the disk of "+dir+" is full") {
		t.Errorf("exit code %d: %s", code, &said)
	}
}
