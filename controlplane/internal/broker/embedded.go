package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"apiproxy.internal/controlplane/internal/kv"
)

// Server is the NATS server in this process. Its methods are safe for simultaneous use.
type Server struct {
	opts     Options
	position int // among the peers of its cluster
	log      *slog.Logger
	token    string       // password of the controller's own connections, new at each start
	dir      string       // of JetStream
	bridge   net.Listener // the port on Options.Host; nil on the real machine
	start    func(context.Context) (*server.Server, error)

	mu     sync.Mutex
	server *server.Server // guarded by mu; restart replaces it

	said    atomic.Pointer[serverLog]
	logins  atomic.Pointer[logins]
	broken  atomic.Bool // it can write no more
	closing context.Context
	close   context.CancelFunc
	tasks   sync.WaitGroup
}

// startTime is how long the server may take to start; it reads its store first.
const startTime = 30 * time.Second

// StartServer starts a server that Options.Server names then. Of opts it takes what is
// about the own server. The caller must hold the lock of the data directory: two servers would ruin a store.
func StartServer(ctx context.Context, opts Options) (*Server, error) {
	opts.setDefaults()
	if opts.DataDir == "" {
		return nil, errors.New("broker: the embedded server needs a data directory")
	}
	if err := checkFormat(opts.DataDir); err != nil {
		return nil, fmt.Errorf("broker: %w", err)
	}
	position, err := opts.Cluster.position(ctx)
	if err != nil {
		return nil, fmt.Errorf("broker: %w", err)
	}
	if position > 0 && exists(opts.DataDir, ownStore) && !exists(opts.DataDir, clusterStore, memberFile) {
		return nil, errTwoStores(opts.DataDir)
	}
	config, err := serverOptions(opts, position)
	if err != nil {
		return nil, fmt.Errorf("broker: %w", err)
	}
	s := &Server{opts: opts, position: position, log: slog.New(opts.Log), token: rand.Text(), dir: config.StoreDir}
	s.closing, s.close = context.WithCancel(context.Background())
	if err := os.MkdirAll(opts.DataDir, 0o750); err != nil {
		return nil, fmt.Errorf("broker: cannot create the data directory: %w; check --data-dir and its permissions", err)
	}
	s.start = func(ctx context.Context) (*server.Server, error) {
		said := &serverLog{log: s.log.With("from", "nats"), refused: opts.OnRefused}
		s.said.Store(said)
		auth := &authenticator{token: s.token, open: opts.Secret == "", refused: opts.OnRefused}
		auth.logins = &logins{keys: opts.Keys, byID: map[uint64]login{}}
		started, err := start(ctx, config, auth, said)
		if err == nil {
			s.logins.Store(auth.logins)
			s.Evict() // A secret may have ended during the start.
		}
		return started, err
	}
	s.server, err = s.start(ctx)
	if damaged := (*damagedError)(nil); errors.As(err, &damaged) {
		if aside, moved := moveAside(s.dir); moved == nil {
			s.log.Error("the store of NATS cannot be read and was moved aside; starting with an empty one", "error", err, "moved_to", aside)
			s.server, err = s.start(ctx)
		} else {
			err = errors.Join(err, moved)
		}
	}
	if err != nil {
		return nil, err
	}
	if addr, ok := s.server.Addr().(*net.TCPAddr); ok && addr != nil {
		config.Port = addr.Port // a later start takes the same one
	}
	if err := s.openBridge(ctx); err != nil {
		s.Stop()
		return nil, err
	}
	s.tasks.Go(s.recoverStore)
	return s, nil
}

func start(ctx context.Context, config *server.Options, auth *authenticator, logger *serverLog) (*server.Server, error) {
	if err := readable(config.StoreDir); err != nil {
		return nil, fmt.Errorf("broker: cannot use %s: %w", config.StoreDir, err)
	}
	config = config.Clone() // the server writes into its options
	config.CustomClientAuthentication = auth
	var err error
	if config.Accounts, err = accounts(); err != nil {
		return nil, fmt.Errorf("broker: cannot create the NATS accounts: %w", err)
	}
	s, err := server.NewServer(config)
	if err != nil {
		return nil, fmt.Errorf("broker: cannot start the NATS server: %w", err)
	}
	if auth.nodes, err = s.LookupAccount(nodesAccount); err != nil {
		return nil, fmt.Errorf("broker: cannot find the account of the nodes: %w", err)
	}
	auth.system, auth.logins.server = s.SystemAccount, s
	s.SetLoggerV2(logger, false, false, false)
	s.Start()
	ready := false
	for end := time.Now().Add(startTime); !ready && logger.fatal() == "" && ctx.Err() == nil && time.Now().Before(end); {
		ready = s.ReadyForConnections(100 * time.Millisecond)
	}
	text := cmp.Or(logger.fatal(), "startup timed out")
	if ready && s.JetStreamEnabled() {
		return s, nil
	}
	s.Shutdown()
	s.WaitForShutdown()
	if ctx.Err() != nil {
		return nil, fmt.Errorf("broker: the NATS server was not ready: %w", ctx.Err())
	}
	if strings.Contains(text, "no space left") {
		return nil, fmt.Errorf("broker: the NATS server failed to start: %w: %s", kv.ErrFull, text)
	}
	if strings.Contains(text, "JetStream") {
		if fault := logger.machineFault(); fault != nil {
			return nil, fmt.Errorf("broker: cannot use %s: %w", config.StoreDir, fault)
		}
		return nil, fmt.Errorf("broker: %w", &damagedError{text})
	}
	if strings.Contains(text, "router port") {
		return nil, fmt.Errorf("broker: the NATS server failed to start: %s; check --cluster-listen", text)
	}
	return nil, fmt.Errorf("broker: the NATS server failed to start: %s; check --nats-listen, --data-dir and the disk", text)
}

func (s *Server) current() *server.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.server
}

// InProcessConn implements nats.InProcessConnProvider, over restarts.
func (s *Server) InProcessConn() (net.Conn, error) {
	if s.bridge != nil { // The host decides how long the way to the store takes.
		return s.opts.Host.Dial(s.closing, net.Dialer{}, s.addr())
	}
	return s.current().InProcessConn()
}

func (s *Server) addr() string {
	if s.bridge != nil {
		return s.bridge.Addr().String()
	}
	if addr, ok := s.current().Addr().(*net.TCPAddr); ok && addr != nil {
		return addr.String()
	}
	return ""
}

// Stop ends the server and waits for it. Close the brokers that use it before.
func (s *Server) Stop() {
	s.close()
	if s.bridge != nil {
		_ = s.bridge.Close()
	}
	s.tasks.Wait()
	s.end()
}

func (s *Server) end() {
	running := s.current()
	running.Shutdown()
	running.WaitForShutdown()
}

// restart ends the server and starts another one in its place.
func (s *Server) restart(ctx context.Context) error {
	s.end()
	next, err := s.start(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.server = next
	return nil
}
