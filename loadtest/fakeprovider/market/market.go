// Package market is CoinGecko with prices that move. Each item says when it was read, so that a
// response can be checked even if it was assembled from several.
//
// The price routes follow docs.coingecko.com/reference/simple-price and simple-token-price. The
// caching headers are those that users have recorded at the public host.
package market

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"net/url"
	"strings"
)

// The paths of the routes. The name of a platform follows TokenPricePath.
const (
	PricePath      = "/api/v3/simple/price"
	TokenPricePath = "/api/v3/simple/token_price/" //nolint:gosec // It is a route, not a credential.
	CoinsPath      = "/api/v3/coins/"
)

// MaxIDs is how many coins or contracts one request may name.
const MaxIDs = 515

const (
	coinPrefix     = "coin-"
	contractPrefix = "0xc0"
)

// Coin is the id of a listed coin.
func Coin(rank int) string { return fmt.Sprint(coinPrefix, rank) }

// Contract is the address of a listed token.
func Contract(rank int) string { return fmt.Sprintf("%s%038x", contractPrefix, rank) }

// Unlisted is an id without a price, of the same kind as the listed one. It sorts after all of those.
func Unlisted(like string, number int) string {
	if strings.HasPrefix(like, contractPrefix) {
		return fmt.Sprintf("0xff%038x", number)
	}
	return fmt.Sprint("unlisted-", number)
}

// Query is what a request asks for. Any route under CoinsPath has a single placeholder item.
type Query struct {
	Group  string // the target without its ids
	IDs    []string
	Prices bool // it is for one of the two price routes

	listed     string // the prefix of the ids that are known
	currencies string
	dated      bool
}

// Parse reads the target of a request. It reports false for an unknown route.
func Parse(target string) (Query, bool) {
	path, rawQuery, _ := strings.Cut(target, "?")
	values, _ := url.ParseQuery(rawQuery) // Malformed parameters count as missing.
	q := Query{Prices: true, currencies: values.Get("vs_currencies"), dated: values.Get("include_last_updated_at") == "true"}
	var parameter string
	switch {
	case path == PricePath:
		parameter, q.listed = "ids", coinPrefix
	case strings.HasPrefix(path, TokenPricePath):
		parameter, q.listed = "contract_addresses", contractPrefix
	case strings.HasPrefix(path, CoinsPath):
		return Query{Group: path + "?" + values.Encode(), IDs: []string{"data"}, currencies: "value", dated: true}, true
	default:
		return Query{}, false
	}
	q.IDs = strings.FieldsFunc(strings.ToLower(values.Get(parameter)), func(r rune) bool { return r == ',' })
	values.Del(parameter)
	q.Group = path + "?" + values.Encode()
	return q, true
}

// Items are the members of the response, without unknown ids. readAt gives the Unix time of each.
func (q Query) Items(readAt func(id string) int64) map[string]json.RawMessage {
	items := map[string]json.RawMessage{}
	for _, id := range q.IDs {
		if strings.HasPrefix(id, q.listed) {
			items[id] = q.item(id, readAt(id))
		}
	}
	return items
}

func (q Query) item(id string, readAt int64) json.RawMessage {
	members := map[string]float64{}
	for currency := range strings.SplitSeq(q.currencies, ",") {
		members[currency] = float64(crc32.ChecksumIEEE(fmt.Appendln(nil, q.Group, id, currency, readAt))) / 1e5
	}
	if q.dated {
		members["last_updated_at"] = float64(readAt)
	}
	item, _ := json.Marshal(members) // Finite numbers do not fail.
	return item
}
