package efficiency

import (
	"fmt"
	"os"
	"strings"
)

// cpuTimes is CPU time in clock ticks: all of the machine, what was used, and what this process
// and its ended children used. It is zero without Linux's /proc.
type cpuTimes struct{ all, used, own int64 }

func readCPUTimes() cpuTimes {
	machine, _ := os.ReadFile("/proc/stat") // Without it the text does not parse.
	process, _ := os.ReadFile("/proc/self/stat")
	return parseCPUTimes(string(machine), string(process))
}

func parseCPUTimes(machine, process string) cpuTimes {
	var user, nice, system, idle, waiting, irq, softIRQ, stolen int64
	_, err := fmt.Sscanf(machine, "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &waiting, &irq, &softIRQ, &stolen)
	fields := strings.Fields(process[strings.LastIndex(process, ")")+1:])
	if err != nil || len(fields) < 15 {
		return cpuTimes{}
	}
	var ownUser, ownSystem, childUser, childSystem int64
	if _, err := fmt.Sscan(strings.Join(fields[11:15], " "), &ownUser, &ownSystem, &childUser, &childSystem); err != nil {
		return cpuTimes{}
	}
	used := user + nice + system + stolen
	return cpuTimes{used + idle + waiting + irq + softIRQ, used, ownUser + ownSystem + childUser + childSystem}
}

// foreignShare is the part of the machine that other processes have used since an earlier
// reading. A part of less than a second is too short to tell.
func (c cpuTimes) foreignShare(before cpuTimes) float64 {
	const ticksPerSecond = 100
	if c.all-before.all < ticksPerSecond {
		return 0
	}
	return float64(c.used-before.used-(c.own-before.own)) / float64(c.all-before.all)
}
