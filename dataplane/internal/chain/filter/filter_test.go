package filter

import (
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

const create = `{"jsonrpc":"2.0","id":1,"method":"eth_newBlockFilter"}`

var home = NewHome("https://rpc.example.org", "KEY")

// Ids outlive a node's upgrade, so their form must not change.
func TestFormOfAnID(t *testing.T) {
	if got := string(Tag([]byte(create), []byte(`{"id":1,"result":"0x01"}`), home)); got != `{"id":1,"result":"0xf17eced5aa5ca201"}` {
		t.Error(got)
	}
}

func TestIDsComeBackAsTheyWere(t *testing.T) {
	for _, id := range []string{`"0x0"`, `"0x00ff"`, `"0xf17e0123456789ab"`, `"5e0c-4b1f"`, `"0x"`, `""`, `"a\"b"`} {
		tagged := jsonrpc.At(Tag([]byte(create), []byte(`{"id":1,"result":`+id+`}`), home), []string{"result"})
		const polls = `[{"jsonrpc":"2.0","id":1,"method":"eth_getFilterChanges","params":[ ID ]},
			{"params":[ID],"jsonrpc":"2.0","method":"eth_uninstallFilter"}]`
		body := []byte(strings.ReplaceAll(polls, "ID", string(tagged)))
		var b jsonrpc.Batch
		if err := b.Parse(body); err != nil {
			t.Fatal(id, err)
		}
		if got := Untag(body, b.Calls, func(h Home) bool { return h == home }); string(got) != strings.ReplaceAll(polls, "ID", id) {
			t.Errorf("%s as %s comes back in %s", id, tagged, got)
		}
	}
}

func TestOnlyNewFiltersAreTagged(t *testing.T) {
	const other = `{"jsonrpc":"2.0","id":2,"method":"eth_blockNumber"}`
	for response, want := range map[string]string{
		`[{"id":2,"result":"0x5"},{"id":1,"result":"0x5"}]`:   `[{"id":2,"result":"0x5"},{"id":1,"result":"0x` + marker + string(home[:]) + `5"}]`,
		`[{"id":2,"result":"0x5"},{"id":1,"result":7}]`:       "",
		`[{"id":2,"result":"0x5"},{"id":1,"error":{"a":""}}]`: "",
		`{"id":null,"error":{"code":-32600}}`:                 "",
		`<html>`:                                              "",
	} {
		if got := Tag([]byte("["+create+","+other+"]"), []byte(response), home); string(got) != want {
			t.Errorf("%s becomes %s", response, got)
		}
	}
}

func TestOtherParametersHaveNoHome(t *testing.T) {
	for _, params := range []string{``, `[]`, `[1]`, `{}`, `["0x1"]`, `["0xf17e"]`, `["0xf17e012345678"]`, `["0xf17e012345678\"x"]`, `[["0xf17e0123456789ab"]]`} {
		if _, ok := HomeOf(&jsonrpc.Call{Method: []byte("eth_getFilterLogs"), Params: []byte(params)}); ok {
			t.Errorf("%s has a home", params)
		}
	}
}
