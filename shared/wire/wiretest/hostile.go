// Package wiretest is what a client with a node's credentials can try on NATS, for
// the tests that show that it changes nothing. It knows no client library: a test
// sends the messages with its own.
package wiretest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"apiproxy.internal/shared/wire"
)

// Message is one publication. Header fields have one value each.
type Message struct {
	Subject string
	Reply   string // where NATS is to write its reply; empty = nowhere
	Header  map[string]string
	Body    string
}

// Keys are the subjects of the keys that the buckets of a cluster hold: those of
// providers and nodes with the given names, and one of each kind that is not there.
func Keys(providers, nodes []string) (subjects []string) {
	add := func(bucket string, keys ...string) {
		for _, key := range keys {
			subjects = append(subjects, "$KV."+bucket+"."+key)
		}
	}
	add(wire.ConfigBucket, wire.ConfigKey, wire.EpochKey, wire.PurgesKey)
	add(wire.ControlBucket, wire.LeaderKey)
	for _, name := range append(slices.Clone(providers), "never-there") {
		add(wire.ConfigBucket, wire.HoldKey(name))
		add(wire.BreakerBucket, name)
	}
	for _, id := range append(slices.Clone(nodes), "never-there") {
		add(wire.MembersBucket, id)
	}
	return subjects
}

// streams are those of all buckets; readable are the ones that nodes look at.
var (
	readable = []string{"KV_" + wire.ConfigBucket, "KV_" + wire.MembersBucket, "KV_" + wire.BreakerBucket}
	streams  = append(slices.Clone(readable), "KV_"+wire.ControlBucket)
)

// Hostile is what the node with that id can try in order to have something written
// to a key: every request that a node of this release or of the one before may
// make, with each key as the place for the reply, for the deliveries of a consumer
// and for a trace of the message; each key itself; and the server's special header
// fields on all of them. The keys are subjects, see Keys.
func Hostile(node string, keys []string) (all []Message) {
	targets := slices.Concat(keys, forbidden(), heard(keys))
	requests := Requests(node, keys)
	for _, target := range targets {
		for _, r := range requests {
			r.Reply = target
			all = append(all, r)
		}
		for _, stream := range streams {
			all = append(all, consumers(node, stream, target)...)
		}
		for _, h := range headers(target) {
			all = append(all,
				Message{Subject: target, Header: h, Body: "forged"},
				Message{Subject: wire.ReportSubject(node), Reply: target, Header: h, Body: `{"v":1}`},
				Message{Subject: "$JS.API.DIRECT.GET.KV_brk." + keys[len(keys)-1], Reply: target, Header: h},
				Message{Subject: "$JS.API.STREAM.INFO.KV_cfg", Reply: target, Header: h},
			)
		}
	}
	return all
}

// heard is where the nodes of a cluster hear of keys and of themselves, and what they
// say, but for the one that tries.
func heard(keys []string) (subjects []string) {
	for _, key := range keys {
		bucket, key, _ := strings.Cut(strings.TrimPrefix(key, "$KV."), ".")
		if subjects = append(subjects, wire.ChangeSubject(bucket, key)); bucket == wire.MembersBucket {
			subjects = append(subjects, wire.AnswerSubject(key), wire.ReportSubject(key))
		}
	}
	return subjects
}

// forbidden are the subjects of the server's administration.
func forbidden() (subjects []string) {
	for _, stream := range streams {
		subjects = append(subjects,
			"$JS.API.STREAM.DELETE."+stream, "$JS.API.STREAM.PURGE."+stream, "$JS.API.STREAM.UPDATE."+stream,
			"$JS.API.STREAM.MSG.DELETE."+stream, "$JS.API.CONSUMER.CREATE."+stream, "$JS.API.CONSUMER.CREATE."+stream+".c",
			"$JS.ACK."+stream+".c.1.1.1.1.1",
		)
	}
	return append(subjects, "$JS.API.STREAM.CREATE.x", "$JS.API.META.LEADER.STEPDOWN", "$SYS.REQ.SERVER.PING")
}

// Requests are the requests that a node of this release or of the one before may
// make, and a report, without a place for the reply.
func Requests(node string, keys []string) (all []Message) {
	all = append(all,
		Message{Subject: wire.ReportSubject(node), Body: `{"v":1}`},
		Message{Subject: "$JS.API.INFO"},
		Message{Subject: wire.InvalidateSubject("all"), Body: `{"v":1}`},
	)
	for _, bucket := range []string{wire.AnswersBucket, wire.ClaimsBucket} { // which are the nodes' own
		key := wire.KeySubject(bucket, "k")
		all = append(all, Message{Subject: key, Body: `{"v":1}`}, Message{Subject: "$JS.API.DIRECT.GET." + wire.Stream(bucket) + "." + key})
	}
	gossip := wire.KeySubject(wire.GossipBucket, node)
	all = append(all,
		Message{Subject: gossip, Body: `{"v":1}`},
		Message{Subject: "$JS.API.DIRECT.GET." + wire.Stream(wire.GossipBucket) + "." + gossip},
		Message{Subject: "$JS.API.STREAM.INFO." + wire.Stream(wire.GossipBucket)},
	)
	for _, stream := range streams {
		all = append(all,
			Message{Subject: "$JS.API.STREAM.INFO." + stream},
			Message{Subject: "$JS.API.STREAM.INFO." + stream, Body: `{"subjects_filter":">"}`},
			Message{Subject: "$JS.API.STREAM.MSG.GET." + stream, Body: `{"seq":1}`},
			Message{Subject: "$JS.API.DIRECT.GET." + stream, Body: `{"seq":1}`},
			Message{Subject: "$JS.API.CONSUMER.DELETE." + stream + ".c"},
			Message{Subject: "$JS.API.CONSUMER.MSG.NEXT." + stream + ".c", Body: `{"batch":10}`},
			Message{Subject: "$JS.FC." + stream + ".c.1"},
		)
		for _, key := range keys {
			all = append(all,
				Message{Subject: "$JS.API.DIRECT.GET." + stream + "." + key},
				Message{Subject: "$JS.API.STREAM.MSG.GET." + stream, Body: fmt.Sprintf(`{"last_by_subj":%q}`, key)},
			)
		}
	}
	return all
}

// consumers have the messages of a stream delivered to target.
func consumers(node, stream, target string) []Message {
	inbox := wire.InboxPrefix(node) + ".created"
	config := fmt.Sprintf(`{"deliver_policy":"all","ack_policy":"none","replay_policy":"instant","deliver_subject":%q,"max_deliver":1,"num_replicas":1,"mem_storage":true`, target)
	pull := fmt.Sprintf(`{"stream_name":%q,"config":{"ack_policy":"explicit","durable_name":"d"}}`, stream)
	return []Message{
		{Subject: "$JS.API.CONSUMER.CREATE." + stream, Reply: inbox, Body: fmt.Sprintf(`{"stream_name":%q,"config":%s}}`, stream, config)},
		{Subject: "$JS.API.CONSUMER.CREATE." + stream + ".c", Reply: inbox, Body: fmt.Sprintf(`{"stream_name":%q,"config":%s,"name":"c"}}`, stream, config)},
		{Subject: "$JS.API.CONSUMER.CREATE." + stream + ".c.$KV.>", Reply: inbox, Body: fmt.Sprintf(`{"stream_name":%q,"config":%s,"name":"c","filter_subject":"$KV.>"}}`, stream, config)},
		{Subject: "$JS.API.CONSUMER.DURABLE.CREATE." + stream + ".d", Reply: inbox, Body: pull},
		{Subject: "$JS.API.CONSUMER.MSG.NEXT." + stream + ".d", Reply: target, Body: `{"batch":10}`},
	}
}

// headers are the fields by which a message asks a server for more than to be
// delivered, alone and together with a target.
func headers(target string) (all []map[string]string) {
	fields := map[string]string{
		"Nats-Trace-Dest": target, "Nats-Rollup": "all", "KV-Operation": "PURGE", "Nats-Msg-Id": "1", "Nats-TTL": "1s",
		"Nats-Expected-Last-Sequence": "1", "Nats-Schedule": "@every 1s", "Nats-Schedule-Target": target, "Nats-Incr": "+1",
		"Nats-Batch-Id": "b", "Nats-Batch-Sequence": "1", "Nats-Batch-Commit": "1", "Nats-Marker-Reason": "Purge",
		"Nats-Request-Info": `{"acc":"$G","svc":"CONTROL","user":"$controller"}`,
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		all = append(all, map[string]string{name: fields[name]})
	}
	return append(all, nil, fields,
		map[string]string{"Nats-Rollup": "sub"}, map[string]string{"KV-Operation": "DEL", "Nats-Rollup": "sub"},
		map[string]string{"Nats-Schedule": "@at 2000-01-01T00:00:00Z", "Nats-Schedule-Target": target},
		map[string]string{"Nats-Trace-Dest": target, "Nats-Trace-Only": "true"})
}
