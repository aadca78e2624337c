package redistier

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/dataplane/internal/sys/socket"
)

// Options say where Redis is.
type Options struct {
	Host      string // or several, separated by commas; each may have its own port
	Port      int
	DB        int
	Username  string // of an ACL; empty = the default user
	Password  string // empty = none; never logged
	TLS       bool   // verified with the system's certificates
	Timeout   time.Duration
	PoolSize  int           // most connections to one server
	Keepalive time.Duration // after which a silent connection is checked
	Sentinel  Sentinel
	Log       *slog.Logger // gets warnings of refused commands; nil = nobody does
}

// Sentinel names the primary to ask for. With a Master, Options.Host lists the sentinels.
type Sentinel struct{ Master, Username, Password string }

const (
	// maxConnections is the binary logarithm of how many connections are used at most: they
	// carry many commands at once, and the fewer there are, the more commands go out together.
	maxConnections = 1
	// topologyEvery finds a failover that closed no connection and whose event was missed.
	topologyEvery = 5 * time.Second
	maxRedirects  = 3
)

// connection is a client of a server or a cluster that accepted writes when it was made.
type connection struct {
	rueidis.Client
	cluster bool
	lost    chan error // why it must be replaced

	refusals *refusals // nil until it is in use: an earlier refusal is the error of connect
}

// connect finds the primary: by the sentinels, or as the first host that accepts writes.
func (o Options) connect(ctx context.Context) (c *connection, err error) {
	if o.Sentinel.Master != "" {
		if c, err = open(o.library(ctx), false); err == nil {
			c, err = c.writable(ctx, o.Timeout)
		}
		if err != nil {
			err = fmt.Errorf("%w; check REDIS_SENTINEL_MASTER and REDIS_SENTINEL_PASSWORD", err)
		}
		return c, err
	}
	for _, address := range o.addresses() {
		if c, err = o.connectTo(ctx, address); err == nil {
			break
		}
	}
	return c, err
}

// connectTo starts with a plain client, so that a server that refuses CLUSTER in any way
// counts as a single one.
func (o Options) connectTo(ctx context.Context, address string) (*connection, error) {
	single := o.library(ctx)
	single.InitAddress, single.ForceSingleClient = []string{address}, true
	c, err := open(single, false)
	if err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	if c.Do(bounded, c.B().ClusterSlots().Build()).Error() == nil {
		c.Close()
		if c, err = open(o.library(ctx), true); err != nil {
			return nil, err
		}
	}
	return c.writable(ctx, o.Timeout)
}

func open(o rueidis.ClientOption, cluster bool) (*connection, error) {
	client, err := rueidis.NewClient(o)
	if err != nil {
		return nil, withoutArguments(err)
	}
	return &connection{Client: client, cluster: cluster, lost: make(chan error, 1)}, nil
}

// withoutArguments cuts off the arguments that a server quotes of a command that it does not know.
// They may be the password, or a cached response.
func withoutArguments(err error) error {
	if reason, _, quotes := strings.Cut(err.Error(), ", with args"); quotes {
		return errors.New(reason)
	}
	return err
}

// writable returns c if it passes the probe, and closes it otherwise.
func (c *connection) writable(ctx context.Context, timeout time.Duration) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := c.probe(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// probe is a write that changes nothing: a replica would respond to PING. A full server
// passes, because it can still be read.
func (c *connection) probe(ctx context.Context) error {
	err := c.check(c.Do(ctx, c.B().Set().Key("api-proxy:probe").Value("").Xx().Build()).Error())
	if rueidis.IsRedisNil(err) || refused(err, "OOM ") {
		return nil
	}
	return err
}

// check returns err, and has the connection replaced if err shows that it leads to the wrong
// server. A demoted primary keeps its connections open, while its name moves on. Any other
// refusal is logged.
func (c *connection) check(err error) error {
	if refused(err, "READONLY ") || (!c.cluster && refused(err, "MOVED ", "CROSSSLOT ")) {
		select {
		case c.lost <- err:
		default:
		}
		return err
	}
	c.refusals.note(time.Now(), "a command", err) //nolint:forbidigo // This client is no core: it does I/O.
	return err
}

// refused reports whether Redis responded with one of the codes. Redis 6 wraps those of a script.
func refused(err error, codes ...string) bool {
	e, ok := rueidis.IsRedisErr(err)
	return ok && slices.ContainsFunc(codes, func(code string) bool { return strings.Contains(e.Error(), code) })
}

// name is where a record lies. In a cluster the hash tag leaves out the byte with the key's
// kind: a response, its claim and its failure share a slot, and so keep their order.
func (c *connection) name(key tier.Key) string {
	text := key.String()
	if c.cluster {
		return "api-proxy:" + text[:2] + "{" + text[2:] + "}"
	}
	return "api-proxy:" + text
}

func (o Options) addresses() (all []string) {
	for host := range strings.SplitSeq(o.Host, ",") {
		host = strings.TrimSpace(host)
		if _, _, err := net.SplitHostPort(host); err != nil {
			host = net.JoinHostPort(host, strconv.Itoa(o.Port))
		}
		all = append(all, host)
	}
	return all
}

// serverName is what the certificate at an address must name. Clusters and sentinels announce
// IP addresses, which certificates rarely have; the first configured name stands in for them.
func (o Options) serverName(address string) string {
	host, _, _ := net.SplitHostPort(address)
	all := o.addresses()
	if first, _, _ := net.SplitHostPort(all[0]); net.ParseIP(host) != nil && net.ParseIP(first) == nil && !slices.Contains(all, address) {
		return first
	}
	return host
}

// pingPatience is how long a ping may take. A failed one ends the subscription, so a Redis that only
// pauses would deliver the invalidations of that time to nobody.
const pingPatience = 3 * time.Second

func (o Options) library(ctx context.Context) rueidis.ClientOption {
	// The library pings only after a whole interval without a reply. A silence that begins just
	// after an interval has begun is therefore noticed after two.
	dialer := net.Dialer{Timeout: o.Timeout, KeepAlive: o.Keepalive / 2}
	c := rueidis.ClientOption{
		InitAddress: o.addresses(), Username: o.Username, Password: o.Password, SelectDB: o.DB, ClientName: "api-proxy",
		Dialer: dialer, ConnWriteTimeout: max(o.Timeout, min(o.Keepalive, pingPatience)),
		DisableCache:  true, // the node has a cache of its own
		DisableRetry:  true, // a request has no time for it
		ClusterOption: rueidis.ClusterOption{ShardsRefreshInterval: topologyEvery, MaxMovedRedirections: maxRedirects},
		Sentinel: rueidis.SentinelOption{
			MasterSet: o.Sentinel.Master, Username: o.Sentinel.Username, Password: o.Sentinel.Password,
			Dialer: dialer, TopologyRefreshInterval: topologyEvery,
		},
		DialCtxFn: func(dialing context.Context, address string, d *net.Dialer, _ *tls.Config) (net.Conn, error) {
			dialing, end := context.WithTimeout(dialing, o.Timeout)
			defer end()
			defer context.AfterFunc(ctx, end)()
			return o.dial(dialing, d, address)
		},
	}
	for c.PipelineMultiplex < maxConnections && 2<<c.PipelineMultiplex <= o.PoolSize {
		c.PipelineMultiplex++
	}
	if o.TLS {
		c.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12} // makes the library pick a cluster's TLS ports
	}
	return c
}

func (o Options) dial(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	dialled, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	dialled = socket.New(dialled)
	if !o.TLS {
		return dialled, nil
	}
	secure := tls.Client(dialled, &tls.Config{ServerName: o.serverName(address), MinVersion: tls.VersionTLS12})
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = dialled.Close()
		return nil, err
	}
	return secure, nil
}
