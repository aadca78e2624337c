package main

import (
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/testkit"
)

// startProxy returns the node's address and a client of the controller.
func startProxy(t *testing.T, flags ...string) (string, *client.Client) {
	newFolder(t)
	p := &proxy{stdout: io.Discard, stderr: io.Discard}
	_, err := p.readSettings(append(flags, anyPorts...))
	testkit.Must(t, err)
	p.adminToken = "token-of-the-operator"
	g, err := p.start(t.Context())
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, g.Stop(context.Background())) })
	testkit.Must(t, g.WaitConverged(t.Context(), 1))
	c, err := client.New(client.Options{URL: "http://" + g.Controller.Addr().String(), Token: p.adminToken})
	testkit.Must(t, err)
	t.Cleanup(c.Close)
	return g.Nodes[0].Addr().String(), c
}

func TestReloadCommandLoadsKeys(t *testing.T) {
	t.Setenv("NEW_KEY", "")
	addr, c := startProxy(t)
	file, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	for _, step := range []struct {
		variable, env, want       string
		dryRun, reloaded, refused bool
	}{
		{variable: "WEATHER_KEY", env: "WEATHER_KEY=secret-two", dryRun: true, want: "one"},
		{variable: "WEATHER_KEY", env: "WEATHER_KEY=secret-two", reloaded: true, want: "two"},
		{variable: "WEATHER_KEY", env: "WEATHER_KEY no assignment", refused: true, want: "two"},
		{variable: "WEATHER_KEY", env: "URL=${OTHER}\nWEATHER_KEY=secret-two", reloaded: true, want: "two"},
		{variable: "NEW_KEY", env: "WEATHER_KEY=${OTHER}\nNEW_KEY=secret-three", refused: true, want: "two"}, // The stored configuration names it.
		{variable: "[", env: "NEW_KEY=secret-three", refused: true, want: "two"},
		{variable: "NEW_KEY", env: "NEW_KEY=secret-three", want: "three"},
	} {
		write(t, "apiproxy.yaml", strings.ReplaceAll(string(file), "WEATHER_KEY", step.variable))
		write(t, ".env", step.env)
		done, err := c.Reload(t.Context(), client.Change{DryRun: step.dryRun, Wait: time.Minute})
		if (err != nil) != step.refused || done.Value.KeysReloaded != step.reloaded {
			t.Errorf("%+v: %s, %v", step, done.Text, err)
		}
		expectKey(t, addr, step.want)
	}
}

// A node reads its keys again with each revision, so the environment must not have the new ones.
func TestDryRunAndRefusedReloadLeaveTheKeys(t *testing.T) {
	t.Setenv("LIMIT", "")
	_, c := startProxy(t)
	file, err := os.ReadFile("apiproxy.yaml")
	testkit.Must(t, err)
	write(t, "apiproxy.yaml", strings.Replace(string(file), "100000", `"${LIMIT}"`, 1))
	write(t, ".env", "WEATHER_KEY=secret-two\nLIMIT=777")
	done, err := c.Reload(t.Context(), client.Change{DryRun: true})
	if err != nil || !strings.Contains(string(done.Text), "777") {
		t.Errorf("the dry run does not show the new variable: %s, %v", done.Text, err)
	}
	write(t, "apiproxy.yaml", "[")
	_, err = c.Reload(t.Context(), client.Change{})
	if err == nil || os.Getenv("WEATHER_KEY") != "secret-one" || os.Getenv("LIMIT") != "" {
		t.Errorf("%v; the key is %s, the limit %q", err, os.Getenv("WEATHER_KEY"), os.Getenv("LIMIT"))
	}
}

func TestWatchConfigLoadsKeys(t *testing.T) {
	addr, _ := startProxy(t, "--watch-config")
	write(t, ".env", "WEATHER_KEY=secret-two")
	deadline := time.Now().Add(time.Minute)
	for now := range time.Tick(100 * time.Millisecond) {
		response, err := http.Get("http://" + addr + "/weather/today")
		testkit.Must(t, err)
		body, err := io.ReadAll(response.Body)
		testkit.Must(t, err)
		testkit.Must(t, response.Body.Close())
		if string(body) == "two" {
			return
		}
		if now.After(deadline) {
			t.Fatalf("got %s, want the new key", body)
		}
	}
}
