package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/dataplane/node"
	"apiproxy.internal/deploy/oneprocess"
	"apiproxy.internal/shared/files/durable"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit"
	"apiproxy.internal/shared/testkit/waittest"
)

// installation is a program on the current folder's configuration, which has used some of the month.
type installation struct {
	t            *testing.T
	dir          string
	isStandalone bool
	used         float64
}

// run starts the program, sends the requests, calls inspect if it is set, and stops the program.
func (in *installation) run(requests int, inspect func(oneprocess.Group)) (doc status.Document, err error) {
	ctx, cancel := context.WithTimeout(in.t.Context(), time.Minute)
	defer cancel()
	g, err := in.start(ctx)
	defer func() { _ = g.Stop(ctx) }() // A stop cannot write under some faults.
	if err != nil {
		return doc, err
	}
	for range requests {
		expectKey(in.t, g.Nodes[0].Addr().String(), "one")
		in.used++
	}
	http.DefaultClient.CloseIdleConnections()
	if inspect != nil {
		inspect(g)
	}
	if in.isStandalone {
		return g.Nodes[0].Status(), nil
	}
	return g.Controller.Status(), nil
}

func (in *installation) start(ctx context.Context) (oneprocess.Group, error) {
	p := &proxy{stdout: io.Discard, stderr: io.Discard}
	_, err := p.readSettings(append([]string{"--data-dir", in.dir, "--log-dir", "logs"}, anyPorts...))
	testkit.Must(in.t, err)
	if !in.isStandalone {
		g, err := p.start(ctx)
		return g, nameFullDisk(err, in.dir)
	}
	o := node.DefaultOptions()
	o.Listen, o.DataDir, o.LogDir, o.DrainDelay = p.listen, in.dir, "logs", 0
	o.Source = node.FileSource(p.configFile)
	n, err := oneprocess.StartNode(o)
	if err != nil {
		return oneprocess.Group{}, err
	}
	return oneprocess.Group{Nodes: []*node.Node{n}}, nil
}

func install(t *testing.T, dir string, isStandalone bool) *installation {
	t.Helper()
	if now := time.Now().UTC(); now.Add(10*time.Minute).Month() != now.Month() {
		t.Skip("the month is about to end")
	}
	in := &installation{t: t, dir: dir, isStandalone: isStandalone}
	_, err := in.run(3, nil)
	testkit.Must(t, err)
	return in
}

func monthOf(doc status.Document) status.Window {
	return doc.Providers["weather"].Accounts[0].Windows[0]
}

// paths lists the data directory. The buckets are alike, so one stands for all.
func (in *installation) paths() (all []string) {
	testkit.Must(in.t, filepath.WalkDir(in.dir, func(path string, _ fs.DirEntry, err error) error {
		if !strings.Contains(path, "KV_") || strings.Contains(path, "KV_periods") {
			all = append(all, path)
		}
		return err
	}))
	return all
}

var remedy = regexp.MustCompile(`chown -R|repair the disk|free some space|limit of open files|mount the disk`)

// endure starts under a fault, which begin causes and its result ends. It returns the error of that start.
func (in *installation) endure(scene string, begin func() (end func())) error {
	in.t.Helper()
	end := begin()
	doc, startErr := in.run(0, nil)
	end()
	if startErr == nil && (monthOf(doc).Used < in.used || monthOf(doc).Closed != nil) {
		in.t.Errorf("%s: it has started with %+v", scene, monthOf(doc))
	}
	doc, err := in.run(0, nil)
	if err != nil {
		in.t.Fatalf("%s: after the repair: %v", scene, err)
	}
	if month := monthOf(doc); month.Used != in.used || month.Closed != nil || !doc.RestoredAt.IsZero() {
		in.t.Fatalf("%s: after the repair, want %v used: %+v, restored at %v", scene, in.used, month, doc.RestoredAt)
	}
	for _, path := range in.paths() {
		if strings.Contains(path, ".damaged") {
			in.t.Fatalf("%s: intact data was moved to %s", scene, path)
		}
	}
	return startErr
}

// becomeOrdinaryUser makes the modes of files count, which root ignores. It returns a new data directory.
func becomeOrdinaryUser(t *testing.T) string {
	t.Helper()
	if os.Geteuid() == 0 {
		const nobody = 65534
		for _, path := range []string{"..", ".", "apiproxy.yaml", ".env"} {
			testkit.Must(t, os.Chown(path, nobody, nobody))
		}
		testkit.Must(t, syscall.Seteuid(nobody))
		t.Cleanup(func() { testkit.Must(t, syscall.Seteuid(0)) })
	}
	return "data"
}

// withoutModeBits is a fault for endure.
func withoutModeBits(t *testing.T, bits fs.FileMode, paths ...string) func() func() {
	return func() func() {
		modes := map[string]fs.FileMode{}
		for _, path := range paths {
			info, err := os.Stat(path)
			testkit.Must(t, err)
			modes[path] = info.Mode()
			testkit.Must(t, os.Chmod(path, info.Mode()&^bits))
		}
		return func() {
			for path, mode := range modes {
				testkit.Must(t, os.Chmod(path, mode))
			}
		}
	}
}

// withReadError is a fault for endure. Reading the start of a process's memory gives EIO.
func withReadError(t *testing.T, paths ...string) func() func() {
	return func() func() {
		intact := map[string][]byte{}
		for _, path := range paths {
			data, err := os.ReadFile(path)
			testkit.Must(t, err)
			intact[path] = data
			testkit.Must(t, os.Remove(path))
			testkit.Must(t, os.Symlink("/proc/self/mem", path))
		}
		return func() {
			for path, data := range intact {
				if _, err := os.Readlink(path); err == nil { // Otherwise the program has replaced the file.
					testkit.Must(t, os.Remove(path))
					testkit.Must(t, os.WriteFile(path, data, 0o600))
				}
			}
		}
	}
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func eachProgram(t *testing.T, test func(t *testing.T, isStandalone bool)) {
	t.Run("apiproxy run", func(t *testing.T) { newFolder(t); test(t, false) })
	t.Run("standalone", func(t *testing.T) { newFolder(t); test(t, true) })
}

func TestDeniedFilesKeepTheTotal(t *testing.T) {
	eachProgram(t, func(t *testing.T, isStandalone bool) {
		in := install(t, becomeOrdinaryUser(t), isStandalone)
		for _, path := range in.paths() {
			for scene, bits := range map[string]fs.FileMode{"unreadable ": 0o777, "read-only ": 0o222} {
				if !durable.Exists(path) { // A start has removed it.
					continue
				}
				err := in.endure(scene+path, withoutModeBits(t, bits, path))
				if err != nil && !strings.Contains(err.Error(), "chown -R") {
					t.Errorf("%s: no remedy in: %v", scene+path, err)
				}
				if err != nil && strings.Contains(path, "node-1") {
					t.Errorf("%s: a cluster's node must start: %v", scene+path, err)
				}
			}
		}
		// A run as root leaves each file that it has written to root.
		err := in.endure("a run as root", withoutModeBits(t, 0o777, slices.DeleteFunc(in.paths(), func(path string) bool {
			return !isFile(path) || filepath.Base(path) == "node-id"
		})...))
		if err == nil || !regexp.MustCompile(`(config|periods)\.json: permission denied.*chown -R`).MatchString(err.Error()) {
			t.Errorf("after a run as root: %v", err)
		}
	})
}

func TestReadErrorsKeepTheTotal(t *testing.T) {
	eachProgram(t, func(t *testing.T, isStandalone bool) {
		in := install(t, "data", isStandalone)
		for _, path := range in.paths() {
			if !isFile(path) {
				continue
			}
			if err := in.endure(path, withReadError(t, path)); err != nil && !remedy.MatchString(err.Error()) {
				t.Errorf("%s: no remedy in: %v", path, err)
			}
		}
	})
}

// The copy may be the only intact one of the two, and so may the file.
func TestStandaloneNodeNeedsOneOfTwoFiles(t *testing.T) {
	newFolder(t)
	in := install(t, "data", true)
	const file, second = "data/periods.json", "data/periods.json.new"
	for _, pair := range [][2]string{{file, second}, {second, file}} {
		for scene, spoil := range map[string]func(string){
			"failing": func(path string) {
				testkit.Must(t, os.Remove(path))
				testkit.Must(t, os.Symlink("/proc/self/mem", path))
			},
			"missing": func(path string) { testkit.Must(t, os.Remove(path)) },
			"damaged": func(path string) { write(t, path, "{") },
		} {
			err := in.endure(scene+" "+pair[1], func() func() {
				spoil(pair[1])
				end := withReadError(t, pair[0])()
				return func() { end(); testkit.Must(t, os.RemoveAll(pair[1])) }
			})
			if err == nil || !strings.Contains(err.Error(), "put an empty file in its place") {
				t.Errorf("%s fails, and %s is %s: %v", pair[0], pair[1], scene, err)
			}
		}
	}
	write(t, "data/closures.json", "[]")
	err := in.endure("closures", withReadError(t, "data/closures.json"))
	if err == nil || !strings.Contains(err.Error(), "closures.json") {
		t.Errorf("a standalone node has started without its blocks: %v", err)
	}
}

// A node that was standalone brings its total into the cluster as soon as it can read it.
func TestClusterNodeKeepsInaccessibleTotals(t *testing.T) {
	newFolder(t)
	in := install(t, "data/node-1", true)
	in.dir, in.isStandalone = "data", false
	end := withReadError(t, "data/node-1/periods.json", "data/node-1/periods.json.new")()
	_, err := in.run(0, nil)
	testkit.Must(t, err)
	end()
	_, err = in.run(0, func(g oneprocess.Group) {
		waittest.Until(t, "the total has arrived", func() bool { return monthOf(g.Controller.Status()).Used == in.used })
	})
	testkit.Must(t, err)
}

func TestOtherPeoplesFilesAreIgnored(t *testing.T) {
	newFolder(t)
	in := install(t, becomeOrdinaryUser(t), false)
	for _, folder := range []string{"data", "data/controller", "data/node-1"} {
		testkit.Must(t, os.Mkdir(folder+"/lost+found", 0))
		t.Cleanup(func() { testkit.Must(t, os.Remove(folder+"/lost+found")) })
	}
	for _, folder := range []string{"data", "data/controller", "data/controller/nats", "data/controller/nats/jetstream", "data/node-1"} {
		testkit.Must(t, os.WriteFile(folder+"/notes.txt", nil, 0))
	}
	doc, err := in.run(0, nil)
	if err != nil || monthOf(doc).Used != in.used {
		t.Errorf("%v: %+v", err, doc.Providers)
	}
}

func TestExhaustedDiskKeepsTheTotal(t *testing.T) {
	eachProgram(t, func(t *testing.T, isStandalone bool) {
		dir := mountDisk(t, "8m,nr_inodes=200")
		in := install(t, dir, isStandalone)
		ballast := filepath.Join(dir, "ballast")
		empty := func() { testkit.Must(t, os.RemoveAll(ballast)) }
		remount := func(flags uintptr) { testkit.Must(t, syscall.Mount("", dir, "", syscall.MS_REMOUNT|flags, "")) }
		faults := map[string]func() func(){
			"no space":  func() func() { write(t, ballast, strings.Repeat("x", int(durable.Free(dir)))); return empty },
			"read-only": func() func() { remount(syscall.MS_RDONLY); return func() { remount(0) } },
			"no inodes": func() func() {
				testkit.Must(t, os.Mkdir(ballast, 0o700))
				for i := 0; os.WriteFile(fmt.Sprint(ballast, "/", i), nil, 0o600) == nil; {
					i++
				}
				return empty
			},
		}
		for scene, begin := range faults {
			err := in.endure(scene, begin)
			if err != nil && (isStandalone || !remedy.MatchString(err.Error())) {
				t.Errorf("%s: %v", scene, err)
			}
		}
	})
}

func TestFewDescriptorsKeepTheTotal(t *testing.T) {
	eachProgram(t, func(t *testing.T, isStandalone bool) {
		in := install(t, "data", isStandalone)
		var usual syscall.Rlimit
		testkit.Must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual))
		for free := range 8 {
			_ = in.endure(fmt.Sprint(free, " free descriptors"), func() func() {
				testkit.Must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: descriptorLimit(t, free+1), Max: usual.Max}))
				return func() { testkit.Must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual)) }
			})
		}
	})
}

// descriptorLimit is the limit that leaves so many descriptors free.
func descriptorLimit(t *testing.T, free int) (limit uint64) {
	t.Helper()
	for range free {
		file, err := os.Open(os.DevNull)
		testkit.Must(t, err)
		defer file.Close()
		limit = uint64(file.Fd()) + 1
	}
	return limit
}
