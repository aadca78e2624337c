package jsonrpc

import (
	"strings"
	"testing"
)

func TestLastMemberIsFoundAnywhere(t *testing.T) {
	filler := strings.Repeat(`{"transactionHash":"0xAH"},`, 1000)
	for text, want := range map[string]string{
		`[{"blockHash":"0x1"},{"blockHash":"0x2"}]`:                           `"0x2"`,
		`[{"blockHash":"0x1"},` + filler + `{"blockHash":"0x2"}]`:             `"0x2"`,
		`[{"blockHash":"0x1"},{"blockHash":"0x2"},` + filler + `{}]`:          `"0x2"`,
		`["H",` + filler + `{"blockHash":"0x3"},` + filler + `{"a":"block"}]`: `"0x3"`,
		`[` + filler + `{}]`: "",
		`[]`:                 "",
	} {
		if got := string(last([]byte(text), `"blockHash"`)); got != want {
			t.Errorf("%.50s: %s, want %s", text, got, want)
		}
	}
}
