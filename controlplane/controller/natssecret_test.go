package controller

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/internal/broker"
)

func TestAcceptedSecretsAtTheStart(t *testing.T) {
	dir := t.TempDir()
	for want, o := range map[string]Options{
		"new":            {NATSSecret: "new", NATSPreviousSecret: "old", NATSPreviousSecretFile: filepath.Join(dir, "missing")},
		"new old":        {NATSSecret: "new", NATSPreviousSecret: "old"},
		"same":           {NATSSecret: "same", NATSPreviousSecret: "same"},
		"is a directory": {NATSSecret: "new", NATSPreviousSecretFile: dir},
	} {
		var s natsSecrets
		_, err := s.load(&o)
		var got []string
		for _, key := range s.keys() {
			got = append(got, key.Secret())
		}
		if strings.Join(got, " ") != want && !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("accepted %q, error %v; want %s", got, err, want)
		}
	}
}

func TestSwitchesNeedTheirSecrets(t *testing.T) {
	for _, test := range []struct {
		options Options
		want    string
	}{
		{Options{SecureLink: true}, "--secure-link needs"},
		{Options{SecureRoutes: true, ClusterPeers: "a:1,b:1,c:1"}, "--secure-routes needs"},
		{Options{NATSPreviousSecret: "old"}, "no current one"},
		{Options{SecureRoutes: true}, "<nil>"},
		{Options{ClusterPeers: "a:1,b:1,c:1"}, "<nil>"},
		{Options{SecureLink: true, GeneratesSecrets: true}, "--secure-link needs"},
		{Options{SecureLink: true, NATSURL: "nats://127.0.0.1:1"}, "<nil>"},
	} {
		if err := test.options.validateLink(); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%v, want %s", err, test.want)
		}
	}
}

func TestAdviceOnLinks(t *testing.T) {
	const peers = "a:1,b:1,c:1"
	inClear := broker.WeakLinks{Unencrypted: []string{"n1"}}
	for name, test := range map[string]struct {
		options Options
		weak    broker.WeakLinks
		want    string
	}{
		"loopback":         {Options{NATSListen: "127.0.0.1:0"}, inClear, ""},
		"exposed":          {Options{NATSListen: ":4222"}, inClear, "secure_link_off node_unencrypted"},
		"nodes switched":   {Options{NATSListen: ":4222"}, broker.WeakLinks{}, "secure_link_off"},
		"all switched":     {Options{NATSListen: ":4222", SecureLink: true, ClusterPeers: peers}, broker.WeakLinks{}, ""},
		"three":            {Options{NATSListen: ":4222", SecureLink: true, PlainRoutes: true, ClusterPeers: peers}, broker.WeakLinks{}, "secure_routes_off"},
		"own certificates": {Options{NATSListen: ":4222", SecureLink: true, PlainRoutes: true, ClusterPeers: peers, NATSCert: "file"}, broker.WeakLinks{}, ""},
		"external":         {Options{NATSListen: ":4222", NATSURL: "nats://127.0.0.1:1"}, broker.WeakLinks{}, ""},
	} {
		var kinds []string
		for _, a := range adviseOnLinks(&test.options, test.weak) {
			kinds = append(kinds, a.Kind)
		}
		if got := strings.Join(kinds, " "); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}
