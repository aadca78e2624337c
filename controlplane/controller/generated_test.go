package controller

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyMissingSecretsOfASingleControllerAreGenerated(t *testing.T) {
	for name, c := range map[string]struct {
		options Options
		want    string
	}{
		"nothing is given": {Options{}, "admin-token nats-secret"},
		"a token":          {Options{AdminToken: "given"}, "nats-secret"},
		"named tokens":     {Options{TokensFile: "tokens"}, "nats-secret"},
		"a secret":         {Options{NATSSecret: "given"}, "admin-token"},
		"certificates":     {Options{NATSCA: "ca.pem"}, "admin-token"},
		"peers":            {Options{ClusterPeers: "a:1,b:1,c:1"}, ""},
		"an external NATS": {Options{NATSURL: "nats://127.0.0.1:1"}, ""},
	} {
		c.options.GeneratesSecrets, c.options.DataDir = true, filepath.Join(t.TempDir(), "data")
		first, second := process{options: c.options}, process{options: c.options}
		if first.generateSecrets() != nil || second.generateSecrets() != nil {
			t.Fatal(name, "failed")
		}
		if a, b := first.options, second.options; a.AdminToken != b.AdminToken || a.NATSSecret != b.NATSSecret {
			t.Errorf("%s: a restart changes a secret", name)
		}
		entries, _ := os.ReadDir(c.options.DataDir)
		var files []string
		for _, e := range entries {
			if info, _ := e.Info(); info.Mode().Perm() != 0o600 || info.Size() < minSecret {
				t.Errorf("%s: %v", name, info)
			}
			files = append(files, e.Name())
		}
		if got := strings.Join(files, " "); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestATokenThatCannotBeStoredStillGuards(t *testing.T) {
	p := process{options: Options{GeneratesSecrets: true, NATSSecret: "given", DataDir: t.TempDir()}}
	if err := os.Mkdir(filepath.Join(p.options.DataDir, "admin-token"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := p.generateSecrets(); err != nil || p.options.AdminToken == "" || p.generated.tokenError == nil {
		t.Errorf("%v, %+v", err, p.generated)
	}
}

func TestPeersMustReachTheAPI(t *testing.T) {
	for _, c := range []struct{ peers, listen, want string }{
		{"a:1,b:1,c:1", "", "set --listen :8090"},
		{"a:1,b:1,c:1", ":8090", "<nil>"},
		{"127.0.0.1:1,127.0.0.1:2,localhost:3", "", "<nil>"},
	} {
		o := DefaultOptions()
		o.ClusterPeers = c.peers
		if c.listen != "" {
			o.Listen = c.listen
		}
		if err := o.validate(); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
