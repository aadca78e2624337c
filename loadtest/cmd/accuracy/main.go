// Command accuracy measures how exactly a cluster of processes keeps its limits
// and prints the table: make accuracy.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"apiproxy.internal/loadtest/internal/accuracy"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "accuracy:", err)
		os.Exit(1)
	}
}

func run() error {
	short := flag.Bool("short", false, "run a 30-second subset: three nodes, a few loads and faults")
	o := accuracy.Full()
	bin := flag.String("bin", o.Bin, "`DIR` with the controlplane and dataplane binaries")
	dir := flag.String("dir", "", "`DIR` for data and logs; default: a temporary one")
	parts := flag.String("parts", "", "comma-separated subset of "+strings.Join(accuracy.Parts, ",")+"; default: all")
	nodes := flag.String("nodes", "", "node counts for the load tests; default: 3,10")
	loads := flag.String("loads", "", "comma-separated subset of "+strings.Join(accuracy.Loads, ",")+"; default: all")
	demands := flag.String("demands", "", "offered loads, as multiples of the rate limit; default: 0.5,1,2,10")
	faults := flag.String("faults", "", "run only the faults whose name contains `TEXT`")
	length := flag.Duration("length", 0, "duration of each load test (a third of it below 2x demand); default 15s")
	jsonTo := flag.String("json", "", "`FILE` for the results as JSON")
	markdownTo := flag.String("markdown", "", "`FILE` for the tables; default: standard output")
	flag.Parse()
	if *short {
		o = accuracy.Shortest()
	}
	o.Bin, o.Dir, o.Only, o.Progress = *bin, *dir, *faults, os.Stderr
	if *length > 0 {
		o.Length, o.Static = *length, *length
	}
	list(*parts, &o.Parts)
	list(*loads, &o.Loads)
	if err := numbers(*nodes, &o.Nodes, strconv.Atoi); err != nil {
		return fmt.Errorf("--nodes: %w", err)
	}
	if err := numbers(*demands, &o.Demands, func(s string) (float64, error) { return strconv.ParseFloat(s, 64) }); err != nil {
		return fmt.Errorf("--demands: %w", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	begin := time.Now()
	rows, err := accuracy.Run(ctx, o)
	fmt.Fprintf(os.Stderr, "%d runs in %v\n", len(rows), time.Since(begin).Round(time.Second))
	if werr := write(rows, *jsonTo, *markdownTo); err == nil {
		err = werr
	}
	if err != nil {
		return err
	}
	missed := slices.ContainsFunc(rows, func(r accuracy.Row) bool { return r.Missed != "" })
	switch {
	case *short && missed:
		return errors.New(conclusion(rows, runtime.NumCPU()))
	case *short:
		fmt.Fprintln(os.Stderr, conclusion(rows, runtime.NumCPU()))
	case missed:
		return errors.New("targets were missed; see the table")
	}
	return nil
}

func list(text string, into *[]string) {
	if text != "" {
		*into = strings.Split(text, ",")
	}
}

func numbers[T any](text string, into *[]T, parse func(string) (T, error)) error {
	if text == "" {
		return nil
	}
	*into = nil
	for s := range strings.SplitSeq(text, ",") {
		x, err := parse(s)
		if err != nil {
			return err
		}
		*into = append(*into, x)
	}
	return nil
}

func write(rows []accuracy.Row, jsonTo, markdownTo string) error {
	if jsonTo != "" {
		text, err := json.MarshalIndent(rows, "", "  ")
		if err != nil {
			return err
		}
		if err := os.WriteFile(jsonTo, append(text, '\n'), 0o600); err != nil {
			return err
		}
	}
	if markdownTo == "" {
		return accuracy.WriteMarkdown(os.Stdout, rows)
	}
	f, err := os.Create(markdownTo)
	if err != nil {
		return err
	}
	if err := accuracy.WriteMarkdown(f, rows); err != nil {
		return err
	}
	return f.Close()
}
