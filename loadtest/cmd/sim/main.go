// Command sim runs leaders and nodes together through virtual time and prints what
// they keep and what they use: make sim.
package main

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"apiproxy.internal/loadtest/virtual/sim"
)

func main() {
	seeds := flag.Uint64("seeds", 3000, "number of random runs with fault injection")
	from := flag.Uint64("from", 1, "the first seed")
	tables := flag.Bool("tables", true, "print the tables")
	flag.Parse()

	if *tables {
		fmt.Println("1000/s, burst 2000, one way 1-5 ms, 20 s; the reference is one central bucket without delay")
		sim.WriteLoads(os.Stdout, 3, sim.Leases)
		sim.WriteLoads(os.Stdout, 10, sim.Leases, sim.Static, sim.Gossip)
		sim.WriteLoads(os.Stdout, 100, sim.Leases)
		sim.WriteScenarios(os.Stdout, sim.Leases, sim.Static, sim.Gossip)
		sim.WriteSilences(os.Stdout)
		sim.WritePauses(os.Stdout)
		sim.WriteThin(os.Stdout)
	}
	broken := random("", *from, *seeds, sim.Random)
	broken += random(" of standby shares", *from, *seeds, sim.RandomStandby)
	broken += random(" of standby shares of periods", *from, *seeds, sim.RandomStandbyPeriod)
	broken += random(" of disposable nodes", *from, *seeds, sim.RandomDisposable)
	broken += random(" of max_concurrent", *from, *seeds, sim.RandomConcurrent)
	if broken += random(" of windows with units", *from, *seeds, sim.RandomWindow); broken > 0 {
		os.Exit(1)
	}
}

// random makes that many random runs and counts those that break a promise.
func random(what string, from, seeds uint64, config func(seed uint64) sim.Config) (broken int64) {
	var next, bad atomic.Int64
	var workers sync.WaitGroup
	var printing sync.Mutex
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for {
				i := uint64(next.Add(1)) - 1
				if i >= seeds {
					return
				}
				if r := sim.Run(config(from + i)); r.First != "" {
					bad.Add(1)
					printing.Lock()
					fmt.Printf("seed %d%s: %s\n", from+i, what, r.First)
					printing.Unlock()
				}
			}
		})
	}
	workers.Wait()
	fmt.Printf("\n%d random runs%s with faults: %d broke a promise\n", seeds, what, bad.Load())
	return bad.Load()
}
