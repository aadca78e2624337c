package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/shared/cli"
	"apiproxy.internal/shared/testkit"
)

func TestExecReloadFailsIfTheReloadIsRefused(t *testing.T) {
	t.Setenv("RUNTIME_DIRECTORY", t.TempDir())
	t.Setenv("MAINPID", fmt.Sprint(os.Getpid()))
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	defer signal.Stop(signals)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, name := range []string{"api-proxy", "api-proxy-controlplane", "api-proxy-dataplane"} {
		unit, err := os.ReadFile("../../release/" + name + ".service")
		testkit.Must(t, err)
		command := regexp.MustCompile(`\nRuntimeDirectory=` + name + `\nExecReload=(.*)`).FindSubmatch(unit)
		if command == nil {
			t.Fatalf("%s lacks RuntimeDirectory or ExecReload", name)
		}
		for _, refusal := range []error{nil, errors.New("invalid file")} {
			go func() {
				<-signals
				cli.Reload(func() error { return refusal })
			}()
			out, err := exec.CommandContext(ctx, "sh", "-c", string(command[1])).CombinedOutput()
			if (err == nil) != (refusal == nil) || len(out) == 0 {
				t.Errorf("%s after %v: %v, %s", name, refusal, err, out)
			}
		}
	}
}
