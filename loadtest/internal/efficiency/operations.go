package efficiency

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/loadtest/internal/rig"
)

// The operator's commands are measured in checks: multiples of the CPU time that "apiproxy check"
// takes for the same configuration. That makes the figures independent of the machine.

const (
	operationRuns = 5
	// settleTime lets a controller finish what a command has started, such as comparing the file.
	settleTime  = 300 * time.Millisecond
	idleTime    = 5 * time.Second
	firstRate   = 100_000
	checkedFile = "checked.yaml"
)

// operator runs commands at the controller of an installation.
type operator struct {
	*rig.Cluster
	size installation
	idle float64 // The cores that the controller uses without commands.
	err  error   // The first failure. Later commands are skipped.
}

// commandCost is what a command has used. Peaks are in MB.
type commandCost struct {
	command, controller         time.Duration
	check                       time.Duration // It is the unit, measured beside the command.
	commandPeak, controllerPeak float64
}

func (e *Efficiency) startOperator(ctx context.Context, size installation, fill storeFiller) (*operator, error) {
	c, err := e.agedController(size.file(firstRate), fill)
	if err != nil {
		return nil, err
	}
	o := &operator{Cluster: c, size: size}
	o.write(checkedFile, c.Seed)
	started, err := measureStart(ctx, c)
	if err != nil {
		discard(c)
		return nil, err
	}
	rig.Sleep(ctx, idleTime)
	rested, err := rig.ReadResources(c.Controllers[0].PID())
	o.idle, o.err = float64(rested.CPU-started.CPU)/float64(idleTime), errors.Join(o.err, err)
	return o, nil
}

// run runs apiproxy once, and wants a text in its output.
func (o *operator) run(ctx context.Context, want string, args ...string) (cost commandCost) {
	if o.err != nil {
		return cost
	}
	// Linux starts a child's peak of memory at that of its parent, so ours is reset.
	debug.FreeOSMemory()
	errReset := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)
	controller := o.Controllers[0]
	cmd := exec.CommandContext(ctx, filepath.Join(o.Bin, "apiproxy"), args...)
	cmd.Env = []string{"APIPROXY_SERVER=" + controller.URL(), "APIPROXY_TOKEN=" + o.Token}
	cmd.Dir = o.Dir
	before, errBefore := rig.ReadResources(controller.PID())
	began := time.Now()
	out, err := cmd.CombinedOutput()
	if !bytes.Contains(out, []byte(want)) {
		o.err = errors.Join(err, fmt.Errorf("apiproxy %s does not print %q:\n%.1000s", strings.Join(args, " "), want, out))
		return cost
	}
	rig.Sleep(ctx, settleTime)
	after, errAfter := rig.ReadResources(controller.PID())
	o.err = errors.Join(errReset, errBefore, errAfter)
	ended := cmd.ProcessState
	return commandCost{
		command: ended.UserTime() + ended.SystemTime(), commandPeak: float64(ended.SysUsage().(*syscall.Rusage).Maxrss<<10) / 1e6,
		controller: after.CPU - before.CPU - time.Duration(o.idle*float64(time.Since(began))), controllerPeak: float64(after.Peak) / 1e6,
	}
}

// medianCost returns the median of the CPU times of several runs, and the highest peaks. A check precedes each
// run, because the speed of a shared machine changes within minutes.
func (o *operator) medianCost(ctx context.Context, run func(i int) commandCost) (cost commandCost) {
	var check, command, controller []time.Duration
	for i := range operationRuns {
		check = append(check, o.run(ctx, "configuration ok", "check", checkedFile).command)
		one := run(i)
		command, controller = append(command, one.command), append(controller, one.controller)
		cost.commandPeak, cost.controllerPeak = max(cost.commandPeak, one.commandPeak), max(cost.controllerPeak, one.controllerPeak)
	}
	median := func(times []time.Duration) time.Duration { return slices.Sorted(slices.Values(times))[operationRuns/2] }
	cost.check, cost.command, cost.controller = median(check), median(command), median(controller)
	return cost
}

// repeat is medianCost for a command that is the same each time.
func (o *operator) repeat(ctx context.Context, want string, args ...string) commandCost {
	return o.medianCost(ctx, func(int) commandCost { return o.run(ctx, want, args...) })
}

// change is medianCost for a command that publishes a revision. It includes the status, which compares
// each new revision with the file.
func (o *operator) change(ctx context.Context, args func(i int) []string) commandCost {
	return o.medianCost(ctx, func(i int) commandCost {
		cost := o.run(ctx, "Revision ", args(i)...)
		cost.controller += o.run(ctx, "p0", "status", "-o", "json").controller
		return cost
	})
}

// read returns the mean cost of several requests, because a single one costs less than a garbage collection.
func (o *operator) read(ctx context.Context, route string) commandCost {
	used, err := measureReads(ctx, o.Controllers[0], route, 10_000, 20)
	o.err = errors.Join(o.err, err)
	return commandCost{controller: used.CPU}
}

func (o *operator) write(name string, text []byte) string {
	o.err = errors.Join(o.err, os.WriteFile(filepath.Join(o.Dir, name), text, 0o600))
	return name
}

// operations measures the operator's commands in a large installation.
func (e *Efficiency) operations(ctx context.Context) error {
	small, err := e.startOperator(ctx, usualSize, func(func(*nats.Msg)) {})
	if err != nil {
		return err
	}
	usualShort := small.repeat(ctx, "preset:", "config", "get", "--short").command
	discard(small.Cluster)
	o, err := e.startOperator(ctx, largeSize, largeSize.storeUsage)
	if err != nil {
		return err
	}
	defer discard(o.Cluster)
	o.err = errors.Join(o.err, small.err)
	inChecks := func(name string, used, check time.Duration, most float64) {
		if o.err == nil {
			e.timing("operations: "+name+": checks", float64(used)/float64(check), most, "%d ms against %d ms", used.Milliseconds(), check.Milliseconds())
		}
	}
	inMB := func(name string, peak, most float64) {
		if o.err == nil {
			e.row("operations: "+name+": peak memory in MB", peak, most, "")
		}
	}

	// Usage comes first, because the controller's peak is that since its start.
	for _, flag := range []string{"--by=day", "--by=caller", "--output=yaml"} {
		name := "usage " + flag + " over 400 days"
		cost := o.repeat(ctx, "p49", "usage", flag, "--from", daysAgo(keptDays-1))
		inChecks(name+", command and controller", cost.command+cost.controller, cost.check, 9.6)
		inMB(name+", command or controller", max(cost.commandPeak, cost.controllerPeak), 165)
	}

	cost := o.repeat(ctx, "preset:", "config", "get", "--short")
	short := cost.command
	inChecks("config get --short", short, cost.check, 20)
	if o.err == nil {
		e.timing("operations: config get --short, against a tenth of the size", float64(short)/float64(usualShort), 12, "%d ms against %d ms", short.Milliseconds(), usualShort.Milliseconds())
	}

	for _, route := range []string{"/api/v1/limits", "/api/v1/callers", "/api/v1/config"} {
		cost := o.medianCost(ctx, func(int) commandCost { return o.read(ctx, route) })
		inChecks("GET "+route+", in the controller", cost.controller, cost.check, 0.12)
	}

	for _, limit := range [][]string{{"global"}, {"p4/month"}, {"p4/per_user", "--burst", "100"}} {
		cost := o.change(ctx, func(i int) []string {
			return slices.Concat([]string{"limits", "set"}, limit, []string{fmt.Sprint(5000 + i)})
		})
		inChecks("limits set "+limit[0]+", in the controller", cost.controller, cost.check, 4)
	}
	reload := o.change(ctx, func(i int) []string {
		o.err = errors.Join(o.err, o.SetSeed(o.size.file(firstRate+1+i)))
		return []string{"reload"}
	})
	inChecks("reload, in the controller", reload.controller, reload.check, 4)

	for _, file := range []struct {
		name string
		text []byte
	}{
		{"20,000 presets", oversized("providers", `{"preset":"alchemy-free"}`, 20_000)},
		{"5,000 plans", oversized("plans", `{"extends":"alchemy-free"}`, 5000)},
	} {
		cost := o.repeat(ctx, "configuration refused", "check", o.write("oversized.json", file.text))
		inChecks("refusing "+file.name, cost.command, cost.check, 3)
		inMB("refusing "+file.name, cost.commandPeak, 100)
	}
	return o.err
}
