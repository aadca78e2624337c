package broker

import (
	"errors"
	"fmt"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

func TestExternalServerWithoutAMemoryStore(t *testing.T) {
	opts := &server.Options{}
	err := opts.ProcessConfigString(fmt.Sprintf("listen: '127.0.0.1:-1'\njetstream {max_memory_store: 0, max_file_store: 1G, store_dir: %q}", t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	_, err = Open(within(t), Options{URL: external(t, opts).ClientURL()})
	if !errors.Is(err, errNoMemoryStore) {
		t.Errorf("the error is %v", err)
	}
}
