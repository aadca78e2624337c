package proxy

import (
	"strings"
	"testing"
	"time"
)

func TestAlchemyRefreshesOnlyTheCurrentStateOfAChain(t *testing.T) {
	for fetches, paths := range map[int]string{
		2: `/eth/v1/beacon/headers/head /eth/v1/beacon/headers/9000001 /eth/v2/beacon/blocks/head /eth/v1/beacon/states/head/fork
			/api/v2/utxo/bc1q /api/v2/address/bc1q /wallet/getnowblock /walletsolidity/getaccount?address=T`,
		1: `/eth/v1/beacon/genesis /eth/v1/config/spec /eth/v1/beacon/headers/0x12 /eth/v2/beacon/blocks/0x12
			/eth/v1/beacon/blob_sidecars/0x12 /api/v2/block/0012 /wallet/getblockbyid?value=0012`,
	} {
		for path := range strings.FieldsSeq(paths) {
			inBubble(t, path, func(t *testing.T) {
				q := newPresetBench(t, "alchemy-free")
				q.script(func(string, int) string { return reply("200 OK", "{}", jsonType) })
				for range 2 {
					q.fetch("/api"+path).want(t, 200, 0)
					time.Sleep(2 * time.Second) // virtual
				}
				if strings.Count(q.paths(), path) != fetches {
					t.Errorf("want %d requests: %s", fetches, q.paths())
				}
			})
		}
	}
}
