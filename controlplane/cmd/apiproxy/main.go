// Command apiproxy shows and changes a cluster of API Proxy.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"apiproxy.internal/controlplane/cmd/apiproxy/internal/commands"
)

func main() { os.Exit(run()) }

func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return commands.Run(ctx, commands.Process{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Lookup: os.LookupEnv}, os.Args[1:])
}
