package memory

import (
	"log/slog"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"apiproxy.internal/dataplane/internal/sys/memlimit"
)

func TestHeapLimit(t *testing.T) {
	const mib = 1 << 20
	for name, row := range map[string]struct{ goLimit, container, cache, want int64 }{
		"no limit":                    {noLimit, noLimit, 64 * mib, noLimit},
		"GOMEMLIMIT without a unit":   {900, 256 * mib, 64 * mib, 160 * mib},
		"as shipped":                  {900 * mib, 1024 * mib, 64 * mib, 900 * mib},
		"GOMEMLIMIT alone":            {900 * mib, noLimit, 2048 * mib, 900 * mib},
		"a low GOMEMLIMIT alone":      {225 * mib, noLimit, 64 * mib, 154 * mib},
		"a lower GOMEMLIMIT alone":    {128 * mib, noLimit, 64 * mib, 128 * mib},
		"the container alone":         {noLimit, 256 * mib, 64 * mib, 160 * mib},
		"a larger cache":              {900 * mib, 1024 * mib, 512 * mib, 480 * mib},
		"the cache fills a container": {noLimit, 256 * mib, 256 * mib, 64 * mib},
	} {
		if got := heapLimit(row.goLimit, row.container, row.cache); got != row.want {
			t.Errorf("%s: %d MiB, want %d", name, got/mib, row.want/mib)
		}
	}
}

func TestMemoryUsage(t *testing.T) {
	usage := newMemoryUsage()
	if inUse, garbage, resident := usage.read(0); inUse <= garbage || resident < 1<<20 {
		t.Errorf("%d bytes in use with %d of garbage, %d resident", inUse, garbage, resident)
	}
	if n := testing.AllocsPerRun(10, func() { usage.read(0) }); n > 0 {
		t.Errorf("a measurement makes %v allocations", n)
	}
}

func TestContainerLimit(t *testing.T) {
	for name, row := range map[string]struct {
		groups, file, text string
		want               int64
	}{
		"version 2":           {"0::/\n", "memory.max", "1000\n", 1000},
		"version 2: none":     {"0::/\n", "memory.max", "max\n", noLimit},
		"a group above":       {"0::/a/b\n", "a/memory.max", "1000\n", 1000},
		"version 1":           {"5:cpu:/\n4:memory:/docker/a\n", "memory/memory.stat", "rss 5\nhierarchical_memory_limit 1000\ntotal_rss 5\n", 1000},
		"version 1: none":     {"4:memory:/\n", "memory/memory.stat", "hierarchical_memory_limit 9223372036854771712\n", noLimit},
		"gVisor":              {"6:memory:/a\n", "memory/memory.limit_in_bytes", "1000\n", 1000},
		"another one's limit": {"0::/a\n", "b/memory.max", "1000\n", noLimit},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(row.groups)}, "sys/fs/cgroup/" + row.file: {Data: []byte(row.text)}}
		if got := containerLimit(root); got != row.want {
			t.Errorf("%s: %d, want %d", name, got, row.want)
		}
	}
}

func TestStartNamesTheMemoryLimit(t *testing.T) {
	const mib = 1 << 20
	for _, row := range []struct {
		goLimit, container int64
		want               string
		warns              bool
	}{
		{noLimit, noLimit, "no memory limit found", false},
		{noLimit, 256 * mib, "source=container limit_mib=256", false},
		{230 * mib, 256 * mib, "source=GOMEMLIMIT limit_mib=230", false},
		{900 * mib, 255 * mib, "source=container limit_mib=255", true},
		{200 * mib, noLimit, "needs 256 MiB", true},
		{900, noLimit, "GOMEMLIMIT is ignored", true},
	} {
		var out strings.Builder
		limits := memoryLimits{goLimit: row.goLimit, container: row.container}
		limits.log(slog.New(slog.NewTextHandler(&out, nil)), heapLimit(row.goLimit, row.container, usualCache))
		if got := out.String(); !strings.Contains(got, row.want) || strings.Contains(got, "WARN") != row.warns {
			t.Errorf("%v: %s", row, got)
		}
	}
}

func TestCollectionsInTheSecondHalfHour(t *testing.T) {
	for name, row := range map[string]struct{ used, loadPerSecond, denialsPerSecond, want int64 }{
		"idle sockets":            {90, 0, 0, 0},
		"the load falls":          {90, -10, 0, 1800},
		"large bodies are denied": {60, 0, 1, 450},
		"memory to spare":         {60, 10, 0, 0},
	} {
		schedule, got := collectionSchedule{}, int64(0)
		for i := range int64(3600) {
			if schedule.isDue(time.Duration(i)*time.Second, 100, row.used, i*row.loadPerSecond, i*row.denialsPerSecond) && i >= 1800 {
				got++
			}
		}
		if got != row.want {
			t.Errorf("%s: %d collections, want %d", name, got, row.want)
		}
	}
}

func TestOnlyTheOwnerCountsTheProcess(t *testing.T) {
	for _, owns := range []bool{false, true} {
		none := func() int64 { return 0 }
		clock := func() int64 { return int64(time.Second) }
		m := Manager{Clock: clock, Requests: new(memlimit.Memory), InFlight: none, CacheBytes: none, OwnsProcess: owns}
		m.setGauge(64<<30, noLimit)
		if budget, used := m.Requests.State(); budget == 0 || (used > 0) != owns {
			t.Errorf("OwnsProcess %v: an idle node uses %d of %d bytes", owns, used, budget)
		}
	}
}

func TestMachineMemory(t *testing.T) {
	if got := machineMemory(fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:    2048 kB\nMemFree: 1 kB\n")}}); got != 2<<20 {
		t.Errorf("%d bytes, want 2 MiB", got)
	}
}
