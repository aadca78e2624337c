package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/controller"
	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/deploy/oneprocess"
	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/testkit"
)

func newNode(dir string) (*node.Node, error) {
	o := node.DefaultOptions()
	o.Listen, o.DataDir, o.LogDir, o.DrainDelay = "127.0.0.1:0", dir, dir, 0
	o.Source = node.FileSource("apiproxy.yaml")
	return node.New(o)
}

func newController(dir string) (*controller.Supervisor, error) {
	o := controller.DefaultOptions()
	o.Listen, o.NATSListen, o.DataDir, o.LogDir = "127.0.0.1:0", "127.0.0.1:0", dir, dir
	o.Source = controller.FileSource("apiproxy.yaml")
	return controller.NewSupervisor(o)
}

// versions has the size and time of each file, and of each folder.
func versions(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	testkit.Must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		info, err := os.Stat(path)
		if err == nil {
			all[path] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	}))
	return all
}

// The lock stands for a running program, whose own writes would hide those of the second start.
func TestSecondStartTouchesNoFile(t *testing.T) {
	for name, row := range map[string]struct {
		dir, lock string
		start     func(dir string) error
	}{
		"a node":       {"data/node-1", "", func(dir string) error { _, err := newNode(dir); return err }},
		"a controller": {"data/controller", "nats.lock", func(dir string) error { _, err := newController(dir); return err }},
		"apiproxy run": {"data", "", func(dir string) error {
			p := &proxy{}
			_, err := p.readSettings([]string{"--data-dir", dir})
			return errors.Join(err, p.serve())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			newFolder(t)
			install(t, "data", false)
			unlock, err := durable.Lock(row.dir, row.lock)
			testkit.Must(t, err)
			defer unlock()
			before := versions(t, "data")
			if err := row.start(row.dir); !errors.Is(err, durable.ErrInUse) || !strings.Contains(err.Error(), row.dir) {
				t.Fatalf("the second start: %v", err)
			}
			if after := versions(t, "data"); !maps.Equal(before, after) {
				t.Errorf("before: %v\nafter: %v", before, after)
			}
		})
	}
}

func TestRunningProgramKeepsItsDirectory(t *testing.T) {
	eachProgram(t, func(t *testing.T, isStandalone bool) {
		in := install(t, "data", isStandalone)
		_, err := in.run(2, func(oneprocess.Group) {
			dir := "data"
			if !isStandalone {
				dir = "data/node-1"
				if _, err := newController("data/controller"); !errors.Is(err, durable.ErrInUse) {
					t.Errorf("a second controller: %v", err)
				}
			}
			if _, err := newNode(dir); !errors.Is(err, durable.ErrInUse) {
				t.Errorf("a second node: %v", err)
			}
		})
		testkit.Must(t, err)
		doc, err := in.run(0, nil)
		if err != nil || monthOf(doc).Used != in.used {
			t.Errorf("want %v used: %v %+v", in.used, err, doc.Providers)
		}
	})
}

// Both default to ./data. A start that fails must not keep its lock either.
func TestNodeAndControllerShareADirectory(t *testing.T) {
	newFolder(t)
	install(t, "other", false) // It loads the key.
	testkit.Must(t, os.Rename("apiproxy.yaml", "moved"))
	_, nodeErr := newNode("data")
	_, controllerErr := newController("data")
	if nodeErr == nil || controllerErr == nil {
		t.Fatalf("without a configuration: %v, %v", nodeErr, controllerErr)
	}
	testkit.Must(t, os.Rename("moved", "apiproxy.yaml"))
	n, err := newNode("data")
	testkit.Must(t, err)
	c, err := newController("data")
	testkit.Must(t, err)
	testkit.Must(t, errors.Join(n.Stop(t.Context()), c.Stop(t.Context())))
}

func TestFilesLeftByRootStopNoWrite(t *testing.T) {
	eachProgram(t, func(t *testing.T, isStandalone bool) {
		in := install(t, becomeOrdinaryUser(t), isStandalone)
		for _, path := range in.paths() {
			switch {
			case strings.HasSuffix(path, ".lock"):
				testkit.Must(t, os.Chmod(path, 0o444))
			case strings.HasSuffix(path, ".json"):
				testkit.Must(t, os.WriteFile(path+".new", nil, 0o600))
				testkit.Must(t, os.Chmod(path+".new", 0))
			}
		}
		_, err := in.run(30, nil)
		testkit.Must(t, err)
		doc, err := in.run(0, nil)
		if err != nil || monthOf(doc).Used != in.used || !doc.RestoredAt.IsZero() {
			t.Errorf("want %v used: %v %+v", in.used, err, doc.Providers)
		}
	})
}
