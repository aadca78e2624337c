package rig

import (
	"errors"
	"io/fs"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/testkit/waittest"
)

func addPod(t *testing.T, c *Cluster) *Server {
	t.Helper()
	pod, err := c.AddPod()
	must(t, err)
	return pod
}

// dial connects and hangs up.
func dial(addr string, timeout time.Duration) error {
	conn, err := net.DialTimeout("tcp", addr, timeout)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

func expectSilence(t *testing.T, addr string) {
	t.Helper()
	err := dial(addr, 300*time.Millisecond)
	if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
		t.Errorf("a connection to %s does not time out: %v", addr, err)
	}
}

// A pod's successor knows the seed, and nothing of what its predecessor had stored.
func TestPodsHaveNewIDsEmptyDisksAndTheSeed(t *testing.T) {
	t.Parallel()
	o := withUpstream(t)
	o.NodeFlags = []string{"--drain-timeout", "1s"} // A pod waits so long for a controller when it stops.
	c := StartForTest(t, o, 1, 0)
	revision := func(s *Server) uint64 {
		doc, err := s.Status(t.Context())
		must(t, err)
		if _, known := doc.Providers["up"]; !known {
			t.Errorf("%s does not know the provider of the seed", s.Name)
		}
		return doc.Config.Revision
	}
	first := addPod(t, c)
	must(t, c.AwaitNodes(t.Context(), 1))
	awaitServing(t, first)
	if revision(first) == 0 {
		t.Error("the first pod lacks the controller's revision")
	}
	c.Controllers[0].Kill()
	must(t, first.Delete())
	expectSilence(t, first.Addr)
	if _, err := os.Stat(first.Dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the disk is left: %v", err)
	}

	second := addPod(t, c)
	if second.ID() == first.ID() || second.ID() == second.Name || second.Addr == first.Addr {
		t.Errorf("%s at %s follows %s at %s", second.ID(), second.Addr, first.ID(), first.Addr)
	}
	if got := revision(second); got != 0 {
		t.Errorf("the second pod has revision %d, although it never heard a controller", got)
	}
}

// The leader gets a proof of death from a pod that crashed, and none from one that vanished.
func TestAddressOfAVanishedPodIsSilent(t *testing.T) {
	t.Parallel()
	c := StartForTest(t, withUpstream(t), 1, 0)
	vanished, crashed := addPod(t, c), addPod(t, c)
	must(t, c.AwaitNodes(t.Context(), 2))
	open, err := net.Dial("tcp", vanished.Addr)
	must(t, err)
	defer open.Close()
	_, err = open.Write([]byte("GET /health HTTP/1.1\r\nHost: pod\r\n\r\n"))
	must(t, err)
	_, err = open.Read(make([]byte, 4096))
	must(t, err)

	must(t, vanished.Vanish())
	expectSilence(t, vanished.Addr)
	must(t, open.SetReadDeadline(time.Now().Add(300*time.Millisecond)))
	if _, err := open.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("an open connection is not silent: %v", err)
	}
	crashed.Kill()
	if err := dial(crashed.Addr, Patience); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("the address of a crashed pod does not refuse: %v", err)
	}
	nodes := map[string]status.Node{}
	waittest.Until(t, "the crashed pod is gone", func() bool {
		doc, _ := c.Controllers[0].Status(t.Context())
		for _, n := range doc.Nodes {
			nodes[n.ID] = n
		}
		return nodes[crashed.ID()].State == status.Gone
	})
	if n := nodes[vanished.ID()]; n.State == status.Gone || n.Address != vanished.Addr {
		t.Errorf("the pod that vanished earlier is %s at %s", n.State, n.Address)
	}

	must(t, crashed.Start())
	if r := get(crashed, "/health"); r.Status != http.StatusOK {
		t.Errorf("the restarted pod: %+v", r)
	}
	crashed.Kill()
	must(t, crashed.Vanish())
	expectSilence(t, crashed.Addr)
}

// The test runs itself as a parent that starts a child and is killed.
func TestProcessesDieWithTheirParent(t *testing.T) {
	t.Parallel()
	if os.Getenv("RIG_PARENT") != "" {
		child, err := Run("sleep", nil, "600")
		must(t, err)
		_, _ = os.Stderr.WriteString("child " + strconv.Itoa(child.PID()) + "\n")
		_, _ = child.Wait()
		return
	}
	parent, err := Run(os.Args[0], []string{"RIG_PARENT=1", "PATH=" + os.Getenv("PATH")}, "-test.run", t.Name())
	must(t, err)
	defer parent.Kill()
	child, err := parent.Find(regexp.MustCompile(`child (\d+)\n`))
	must(t, err)
	parent.Kill()
	waittest.Until(t, "the child ends", func() bool {
		stat, err := os.ReadFile("/proc/" + child + "/stat")
		return err != nil || strings.Contains(string(stat), ") Z ")
	})
}

func TestResources(t *testing.T) {
	r, err := ReadResources(os.Getpid())
	if err != nil || r.Anonymous < 1e5 || r.Resident <= r.Anonymous || r.Descriptors < 3 {
		t.Errorf("%+v, %v", r, err)
	}
	if _, err := ReadResources(-1); err == nil {
		t.Error("a process that does not exist has resources")
	}
}
