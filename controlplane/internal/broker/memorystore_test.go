package broker

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"apiproxy.internal/controlplane/internal/kv"
)

func TestExternalServerWithoutAMemoryStore(t *testing.T) {
	for name, settings := range map[string]string{
		"no JetStream":    "",
		"no memory store": fmt.Sprintf("jetstream {max_memory_store: 0, max_file_store: 1G, store_dir: %q}", t.TempDir()),
	} {
		opts := &server.Options{}
		err := opts.ProcessConfigString("listen: '127.0.0.1:-1'\n" + settings)
		if err != nil {
			t.Fatal(err)
		}
		_, err = Open(within(t), Options{URL: external(t, opts).ClientURL()})
		if !errors.Is(err, errNoMemoryStore) || !errors.Is(err, kv.ErrUnavailable) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}
