package memory

import (
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
)

const (
	// outsideHeap is for the program's code and the kernel, in bytes.
	outsideHeap = 32 << 20
	// leastBudget is well above the memory of an idle node with a controller, in bytes.
	leastBudget = 64 << 20
	// usualCache is the default of proxy.cache_size.
	usualCache = 64 << 20
	// leastMemory is what a node needs, in bytes.
	leastMemory = 250 << 20
	// A GOMEMLIMIT below leastGoLimit lacks its unit.
	leastGoLimit = 1 << 20
	// usualRequest is the memory of a request and its connection without bodies, in bytes.
	usualRequest = 76 << 10
	noLimit      = math.MaxInt64
)

// memoryLimits are in bytes.
type memoryLimits struct{ goLimit, container, machine int64 }

// processLimits are read once, before Fit has changed Go's limit.
var processLimits = sync.OnceValue(func() memoryLimits {
	root := os.DirFS("/")
	return memoryLimits{debug.SetMemoryLimit(-1), containerLimit(root), machineMemory(root)}
})

// memoryBudget leaves a fifth of the heap's limit for garbage.
func memoryBudget(heap int64) int64 { return max(heap-heap/5, leastBudget) }

// log names the lower limit and its source.
func (l memoryLimits) log(log *slog.Logger, heap int64) {
	source, size, least := "container", l.container, int64(256<<20)
	if l.goLimit < leastGoLimit {
		log.Warn("GOMEMLIMIT is ignored because it is below 1 MiB; give it a unit, as in 900MiB", "bytes", l.goLimit)
	} else if l.goLimit < l.container {
		source, size, least = "GOMEMLIMIT", l.goLimit, leastMemory/10*9
	}
	if heap == noLimit {
		log.Info("no memory limit found; set one on the container, or GOMEMLIMIT")
		return
	}
	log = log.With("source", source, "limit_mib", size>>20, "budget_mib", memoryBudget(heap)>>20)
	if size < least || heap < leastMemory-usualCache-outsideHeap {
		log.Warn("the memory limit is low; a node needs 256 MiB, and more if proxy.cache_size exceeds 64MiB")
		return
	}
	log.Info("memory limit found")
}

// heapLimit keeps the heap and the cache, which is outside of it, within the container.
func heapLimit(goLimit, container, cacheSize int64) int64 {
	if goLimit < leastGoLimit {
		goLimit = noLimit
	}
	if container == noLimit {
		if goLimit > noLimit/2 {
			return noLimit
		}
		// The manual has GOMEMLIMIT at nine tenths of the memory. A larger cache has memory of its own.
		// So has the cache of a node whose GOMEMLIMIT is too low for that.
		container, cacheSize = max(goLimit/9*10, leastMemory), min(cacheSize, usualCache)
	}
	return min(goLimit, max(container-cacheSize-outsideHeap, container/4))
}

// containerLimit is the lowest memory limit of the process's control group and those above it.
func containerLimit(root fs.FS) int64 {
	lowest := int64(noLimit)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // Only Linux has it.
	for line := range strings.Lines(string(groups)) {
		mount, file := "sys/fs/cgroup", "memory.max"
		group, found := strings.CutPrefix(line, "0::")
		if !found { // version 1
			mount, file = "sys/fs/cgroup/memory", "memory.stat"
			_, group, found = strings.Cut(line, ":memory:")
		}
		for group = filepath.Join("/", strings.TrimSpace(group)); found; group = filepath.Dir(group) {
			content, err := fs.ReadFile(root, filepath.Join(mount, group, file))
			if err != nil { // gVisor has only this file of version 1.
				content, _ = fs.ReadFile(root, filepath.Join(mount, group, "memory.limit_in_bytes"))
			}
			text := string(content)
			// This line of version 1 includes the groups that a container cannot see, such as a task of ECS.
			if _, rest, ok := strings.Cut(text, "hierarchical_memory_limit "); ok {
				text, _, _ = strings.Cut(rest, "\n")
			}
			// Version 1 writes a huge number for no limit, and version 2 a word.
			if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil && n > 0 && n < noLimit/2 {
				lowest = min(lowest, n)
			}
			found = group != "/"
		}
	}
	return lowest
}

// machineMemory is in bytes, or 0 if it is unknown.
func machineMemory(root fs.FS) int64 {
	var kib int64
	text, _ := fs.ReadFile(root, "proc/meminfo") // Only Linux has it.
	_, _ = fmt.Sscanf(string(text), "MemTotal: %d", &kib)
	return kib << 10
}
