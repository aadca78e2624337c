package broker

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"apiproxy.internal/controlplane/internal/kv"
)

// failure says in our words what NATS meant.
func failure(doing string, err error) error {
	is := func(targets ...error) bool {
		for _, target := range targets {
			if errors.Is(err, target) {
				return true
			}
		}
		return false
	}
	api, _ := errors.AsType[*jetstream.APIError](err)
	code := jetstream.ErrorCode(0)
	if api != nil {
		code = api.ErrorCode
	}
	var ours error
	switch {
	case code == codeNoPeers:
		return fmt.Errorf("broker: cannot %s: %w: fewer than %d servers of the NATS cluster are available; start them, or remove the cluster block from the configuration of a single server", doing, kv.ErrUnavailable, clusterReplicas)
	case is(kv.ErrNotFound, kv.ErrConflict, kv.ErrFull, kv.ErrUnavailable):
	case is(nats.ErrMaxPayload):
		ours = kv.ErrTooLarge
	case is(jetstream.ErrKeyNotFound, jetstream.ErrKeyDeleted):
		ours = kv.ErrNotFound
	case is(jetstream.ErrKeyExists, jetstream.ErrKeyRevisionMismatch),
		code == jetstream.JSErrCodeStreamWrongLastSequence, code == jetstream.JSErrCodeStreamWrongLastSequenceConstant:
		ours = kv.ErrConflict
	case code == codeNoResources, code == codeStoreLimit, code == codeMemoryLimit, strings.Contains(err.Error(), "no space left"):
		ours = kv.ErrFull
	case is(context.DeadlineExceeded, context.Canceled, nats.ErrTimeout, nats.ErrNoResponders, nats.ErrConnectionClosed,
		nats.ErrReconnectBufExceeded, nats.ErrDisconnected, nats.ErrConnectionReconnecting, nats.ErrNoServers, jetstream.ErrNoStreamResponse, jetstream.ErrConnectionClosed),
		code == jetstream.JSErrCodeJetStreamNotEnabled, code == codeInProcess, api != nil && api.Code == 503:
		ours = kv.ErrUnavailable
	}
	if ours == nil {
		return fmt.Errorf("broker: cannot %s: %w", doing, err)
	}
	return fmt.Errorf("broker: cannot %s: %w (%w)", doing, ours, err)
}

func (k *Bucket) failure(doing, key string, err error) error {
	if err == nil {
		return nil
	}
	return failure(fmt.Sprintf("%s %s/%s", doing, k.name, key), err)
}

func hasCode(err error, code jetstream.ErrorCode) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && api.ErrorCode == code
}

// Codes of the server that the client has no names for.
const (
	codeNoResources jetstream.ErrorCode = 10023
	codeMemoryLimit jetstream.ErrorCode = 10028
	codeStoreLimit  jetstream.ErrorCode = 10047
	codeNotCreated  jetstream.ErrorCode = 10049
	codeNoPeers     jetstream.ErrorCode = 10005
	codeNoLeader    jetstream.ErrorCode = 10008
	codeInProcess   jetstream.ErrorCode = 10158
)
