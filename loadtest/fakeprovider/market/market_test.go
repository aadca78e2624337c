package market

import (
	"encoding/json"
	"maps"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestRoutes(t *testing.T) {
	const prices = PricePath + "?vs_currencies=usd&ids="
	const tokens = TokenPricePath + "ethereum?vs_currencies=usd&contract_addresses="
	for _, row := range []struct {
		target  string
		status  int
		credits int64
		ids     []string
	}{
		{prices + "coin-2%2Ccoin-1,,unknown,coin-2", 200, 1, []string{"coin-1", "coin-2"}},
		{tokens + "coin-1," + strings.ToUpper(Contract(10)), 200, 1, []string{Contract(10)}},
		{prices + strings.Repeat("a,", MaxIDs), 200, 1, nil},
		{prices + strings.Repeat("a,", MaxIDs+1), 400, 0, nil},
		{prices, 422, 0, nil},
		{"/api/v3/other", 404, 0, nil},
	} {
		p := Provider{Plan: Demo}
		response := httptest.NewRecorder()
		p.ServeHTTP(response, httptest.NewRequest("GET", row.target, nil))
		var items map[string]json.RawMessage
		json.Unmarshal(response.Body.Bytes(), &items)
		if response.Code != row.status || p.Credits.Load() != row.credits || !slices.Equal(slices.Sorted(maps.Keys(items)), row.ids) {
			t.Errorf("%.100s: status %d, %d credits, %s", row.target, response.Code, p.Credits.Load(), response.Body)
		}
	}
}
