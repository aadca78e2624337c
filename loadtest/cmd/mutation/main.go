// Command mutation takes rules out of the code one at a time and says which of
// them no test misses. Run it in the root of the repository: make mutation.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"

	"apiproxy.internal/loadtest/internal/mutation"
)

func main() {
	match := flag.String("match", "", "only rules whose text, file or test matches this regular expression")
	verbose := flag.Bool("v", false, "show the output of each test")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *match, *verbose); err != nil {
		fmt.Fprintln(os.Stderr, "mutation:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, match string, verbose bool) error {
	wanted, err := regexp.Compile(match)
	if err != nil {
		return fmt.Errorf("--match: %w", err)
	}
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "mutation-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	rules, bad := 0, 0
	for _, r := range mutation.Rules {
		if !wanted.MatchString(r.Text + " " + r.File + " " + r.Test) {
			continue
		}
		rules++
		v, err := mutation.Run(ctx, root, dir, r)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			bad++
			fmt.Printf("BROKEN    %s: %v\n", r.Text, err)
		case v.Survived:
			bad++
			fmt.Printf("SURVIVED  %s (%s)\n", r.Text, r.Test)
		default:
			fmt.Printf("caught    %s (%s)\n", r.Text, r.Test)
		}
		if verbose {
			fmt.Println(v.Output)
		}
	}
	fmt.Printf("%d rules, %d not guarded\n", rules, bad)
	if bad > 0 {
		return fmt.Errorf("%d mutations survived or could not be run", bad)
	}
	return nil
}
