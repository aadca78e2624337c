package broker

import (
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"apiproxy.internal/shared/wire"
)

// nodesAccount is the account of the nodes. The buckets are in the account of the
// controller, the server's default one. An account is a space of subjects of its own:
// a node can have the server write its reply wherever it likes, and whatever it
// names is a subject among nodes, where nothing is stored.
const nodesAccount = "NODES"

// readBuckets are the ones that nodes look at.
var readBuckets = []string{wire.ConfigBucket, wire.MembersBucket, wire.BreakerBucket}

// cacheBuckets are the cache that nodes share. Each node may write every key.
var cacheBuckets = []string{wire.AnswersBucket, wire.ClaimsBucket}

// nodesBuckets are all that nodes write.
var nodesBuckets = []string{wire.AnswersBucket, wire.ClaimsBucket, wire.GossipBucket}

// gossiping is what a node, or "*", may send to write its entry and to read the others'.
func gossiping(node string) []string {
	stream := wire.Stream(wire.GossipBucket)
	return []string{wire.KeySubject(wire.GossipBucket, node), "$JS.API.STREAM.INFO." + stream, "$JS.API.DIRECT.GET." + stream + ".>"}
}

// sharing is what a node may send to use the shared cache: keys of its own buckets, and
// requests to read them.
func sharing() (subjects []string) {
	for _, bucket := range cacheBuckets {
		subjects = append(subjects, wire.KeySubject(bucket, "*"), "$JS.API.DIRECT.GET."+wire.Stream(bucket)+".>")
	}
	return subjects
}

// served is what nodes may ask of the controller's account: requests by which one looks at
// a bucket, and what they share. A consumer is not among them: whoever makes one chooses a
// subject of that account for its messages.
func served() []string {
	// Without the first, the server would answer for its own the nodes' account all
	// that follow.
	subjects := []string{"$JS.API.INFO"}
	for _, bucket := range readBuckets {
		stream := wire.Stream(bucket)
		subjects = append(subjects, "$JS.API.STREAM.INFO."+stream, "$JS.API.DIRECT.GET."+stream+".>")
	}
	return slices.Concat(subjects, sharing(), gossiping("*"))
}

// heard is what a node, or "*", may hear of what the controller says: answers, and what
// has changed.
func heard(node string) []string {
	return []string{wire.AnswerSubject(node), wire.ChangeSubject(wire.ConfigBucket, wire.ConfigKey), wire.ChangeSubject(wire.BreakerBucket, "*")}
}

// asked are the requests of a controller that a node, or "*", answers.
func asked(node string) string { return wire.ExplainSubject(node) }

// accounts are the controller's and the nodes', for one start of a server.
func accounts() ([]*server.Account, error) {
	// Only the server's own parser can give an account JetStream before the server starts,
	// and a cluster wants its streams at once.
	parsed := &server.Options{}
	if err := parsed.ProcessConfigString("accounts: {CONTROL: {jetstream: enabled}}"); err != nil {
		return nil, err
	}
	control, nodes := parsed.Accounts[0], server.NewAccount(nodesAccount)
	control.Name = server.DEFAULT_GLOBAL_ACCOUNT
	to := []*server.Account{nodes}
	for _, subject := range served() {
		if err := control.AddServiceExport(subject, to); err != nil {
			return nil, fmt.Errorf("export %s: %w", subject, err)
		}
		if err := nodes.AddServiceImport(control, subject, ""); err != nil {
			return nil, fmt.Errorf("import %s: %w", subject, err)
		}
	}
	for _, subject := range heard("*") {
		if err := control.AddStreamExport(subject, to); err != nil {
			return nil, fmt.Errorf("export %s: %w", subject, err)
		}
		if err := nodes.AddStreamImport(control, subject, ""); err != nil {
			return nil, fmt.Errorf("import %s: %w", subject, err)
		}
	}
	// Nobody answers a report, so it need not be a request, into which the server writes who
	// asks: that would be a sixth of what a report costs here.
	if err := nodes.AddStreamExport(wire.ReportSubjects, []*server.Account{control}); err != nil {
		return nil, fmt.Errorf("export %s: %w", wire.ReportSubjects, err)
	}
	if err := control.AddStreamImport(nodes, wire.ReportSubjects, ""); err != nil {
		return nil, fmt.Errorf("import %s: %w", wire.ReportSubjects, err)
	}
	if err := nodes.AddServiceExport(asked("*"), []*server.Account{control}); err != nil {
		return nil, fmt.Errorf("export %s: %w", asked("*"), err)
	}
	if err := control.AddServiceImport(nodes, asked("*"), ""); err != nil {
		return nil, fmt.Errorf("import %s: %w", asked("*"), err)
	}
	return []*server.Account{control, nodes}, nil
}
