package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/cmd/apiproxy/internal/intercept"
	"apiproxy.internal/shared/cli"
	"apiproxy.internal/shared/files/plain"
	"apiproxy.internal/shared/files/secretfile"
)

type interceptFlags struct{ proxy, tokenFile, listen, dir, trustDir string }

func (a *app) interceptCommand() *cobra.Command {
	var f interceptFlags
	cmd := &cobra.Command{
		Use: "intercept PROVIDER[=URL]...", Short: "Serve an application that has a provider's address built in", Args: words(1, 100),
		Long: "intercept accepts HTTPS for the providers' hosts, and forwards it to a node. Make these hosts resolve\n" +
			"to --listen for the application, but not for the nodes, and let the application trust ca.pem.",
		Example: "  apiproxy intercept coingecko base=https://base-mainnet.g.alchemy.com",
		RunE:    func(cmd *cobra.Command, args []string) error { return a.intercept(cmd.Context(), args, f) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.proxy, "proxy", "http://127.0.0.1:8080", "`URL` of a node or of the load balancer")
	flags.StringVar(&f.tokenFile, "caller-token-file", "", "`FILE` with a caller's token; alternatively, set "+cli.EnvName("caller-token"))
	flags.StringVar(&f.listen, "listen", "127.0.0.1:443", "`ADDR` to listen on; whoever reaches it acts as this caller")
	flags.StringVar(&f.dir, "dir", "apiproxy-trust", "`DIR` for ca.pem, ca.jks and the private server.pem")
	flags.StringVar(&f.trustDir, "trust-dir", "", "`DIR` for ca.pem and ca.jks instead, so that an application can mount them without server.pem")
	return cmd
}

func (a *app) intercept(ctx context.Context, providers []string, f interceptFlags) error {
	var tokenFile secretfile.Watcher
	options, err := a.interceptOptions(providers, f, &tokenFile)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", f.listen)
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w; a port below 1024 needs root, CAP_NET_BIND_SERVICE or the sysctl net.ipv4.ip_unprivileged_port_start=443", err)
	}
	if err != nil {
		return fmt.Errorf("%w; set --listen to a free address, such as 127.0.0.2:443", err)
	}
	defer func() { _ = listener.Close() }()

	trustDir, err := filepath.Abs(cmp.Or(f.trustDir, f.dir))
	if err = cmp.Or(err, os.MkdirAll(f.dir, 0o755), os.MkdirAll(trustDir, 0o755)); err != nil {
		return fmt.Errorf("%w; choose a writable folder with --dir or --trust-dir", err)
	}
	cert, isNew, err := intercept.KeptCertificate(filepath.Join(f.dir, "server.pem"), options.Routes.Hosts())
	if err != nil {
		return err
	}
	if err = intercept.WriteTrust(trustDir, cert, a.Lookup); err != nil {
		return err
	}
	a.printInterceptSteps(options, netip.MustParseAddrPort(listener.Addr().String()), trustDir, isNew)

	forwarder := intercept.NewForwarder(options)
	go forwarder.Check(ctx)
	go tokenFile.Run(ctx, func([]string) { go forwarder.Check(ctx) })
	return forwarder.Serve(ctx, listener, cert)
}

func (a *app) interceptOptions(providers []string, f interceptFlags, files *secretfile.Watcher) (o intercept.Options, err error) {
	o.Log = log.New(a.Err, "apiproxy: ", 0)
	proxy := strings.TrimSuffix(f.proxy, "/")
	o.Node, err = url.Parse(proxy)
	if err != nil || (proxy != "http://"+o.Node.Host && proxy != "https://"+o.Node.Host) {
		return o, misuse("use --proxy http://HOST:PORT, without a path")
	}
	o.Routes = new(intercept.Routes)
	for i, word := range providers {
		if err = addRoutes(o.Routes, word); err != nil {
			return o, misuse("argument %d: %w", i+1, err) // The argument itself may contain a key.
		}
	}
	if slices.Contains(o.Routes.Hosts(), strings.ToLower(o.Node.Hostname())) {
		return o, misuse("--proxy names an intercepted host; use the address of a node")
	}
	token, err := cli.Secret("caller-token", f.tokenFile, a.Lookup)
	if err != nil {
		return o, err
	}
	if strings.ContainsFunc(token, unicode.IsControl) {
		return o, misuse("the caller's token must be one line; copy only the token from apiproxy callers add")
	}
	o.Token = func() string { return token }
	if info, err := os.Stat(f.tokenFile); err == nil && info.Mode().IsRegular() {
		o.Token = func() string {
			text, _ := files.Read(f.tokenFile, secretfile.MaxSecret) // An unreadable file keeps its last content.
			return cmp.Or(plain.Trim(string(text)), token)
		}
	}
	o.NodeTLS, err = cli.ClientTLS("tls", a.settings.tlsCA, "", "")
	return o, err
}

func (a *app) printInterceptSteps(o intercept.Options, at netip.AddrPort, trustDir string, isNew bool) {
	address := at.Addr().String()
	if at.Addr().IsUnspecified() {
		address = "ADDRESS"
	}
	fmt.Fprintf(a.Out, "Listening on %s. Give the application, but no node, this hosts entry:\n", at)
	fmt.Fprintf(a.Out, "  %s %s\n", address, strings.Join(o.Routes.Hosts(), " "))
	fmt.Fprintln(a.Out, "Start it with these variables:")
	for _, name := range intercept.BundleVariables {
		fmt.Fprintf(a.Out, "  %s=%s\n", name, filepath.Join(trustDir, "ca.pem"))
	}
	fmt.Fprintf(a.Out, "  %s%s\n", intercept.JavaVariable, filepath.Join(trustDir, "ca.jks"))
	fmt.Fprintf(a.Out, "For %s.\n", intercept.MountAdvice)
	if isNew {
		fmt.Fprintln(a.Out, "The certificate is new, so restart an application that is running.")
	}
	fmt.Fprintln(a.Out, "Calls that needed no key now spend the account's quota. Pacing caches longer to make it last: see docs/guides/make-a-quota-last.md.")
	if !at.Addr().IsLoopback() {
		o.Log.Printf("whoever reaches %s uses the proxy from this address, and with this command's token if it has one; keep it on a private network", at)
	}
}
