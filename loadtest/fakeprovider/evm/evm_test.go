package evm

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func result(t *testing.T, c Chain, head int64, method, params string) (string, *Error) {
	t.Helper()
	call := Call{Method: method}
	if err := json.Unmarshal([]byte("["+params+"]"), &call.Params); err != nil {
		t.Fatal(err)
	}
	value, failure := c.Result(call, head)
	if failure == nil && !json.Valid(value) {
		t.Fatalf("%s: %s", method, value)
	}
	return string(value), failure
}

func TestChainStaysLinkedThroughReorganisations(t *testing.T) {
	c := Chain{ReorgEvery: 5, Finality: 2, Transactions: 2}
	seen, replaced := map[int64]string{}, 0
	texts := map[string]string{}
	for head := int64(FirstHead); head <= FirstHead+19; head++ {
		parent := ""
		for n := head - 6; n <= head; n++ {
			var b struct{ Hash, ParentHash string }
			text, _ := result(t, c, head, "eth_getBlockByNumber", fmt.Sprintf(`"%#x",true`, n))
			json.Unmarshal([]byte(text), &b)
			if parent != "" && b.ParentHash != parent {
				t.Fatalf("head %d: block %d does not follow its parent", head, n)
			}
			if byHash, _ := result(t, c, head, "eth_getBlockByHash", fmt.Sprintf(`%q,true`, b.Hash)); byHash != text {
				t.Fatalf("head %d: block %d differs by hash", head, n)
			}
			if receipt, _ := result(t, c, head, "eth_getTransactionReceipt", fmt.Sprintf("%q", TransactionHash(n, 1))); !strings.Contains(receipt, b.Hash) {
				t.Fatalf("head %d: receipt of block %d: %s", head, n, receipt)
			}
			if old := seen[n]; old != "" && old != b.Hash {
				replaced++
				if kept, _ := result(t, c, head, "eth_getBlockByHash", fmt.Sprintf("%q,true", old)); kept != texts[old] || n < head-c.Finality {
					t.Fatalf("head %d: replaced block %d: %s", head, n, kept)
				}
			}
			parent, seen[n], texts[b.Hash] = b.Hash, b.Hash, text
		}
	}
	if replaced != 6 {
		t.Errorf("%d blocks were replaced in four forks", replaced)
	}
}

func TestResults(t *testing.T) {
	for _, c := range []struct {
		finality             int64
		method, params, want string
		failure              *Error
	}{
		{4, "eth_getBlockByNumber", `"finalized",false`, `"number":"0x60"`, nil},
		{0, "eth_getBlockByNumber", `"finalized",false`, "", noTag},
		{0, "eth_getBlockByNumber", `"0x65",false`, "null", nil},
		{0, "eth_getBlockReceipts", `"0x64"`, `"transactionIndex":"0x1"`, nil},
		{0, "eth_call", `{},"0x65"`, "", noBlock},
		{0, "eth_getBalance", `"0x1",{"blockNumber":"0x64"}`, `"0x1`, nil},
		{0, "eth_getBalance", `"0x1","64"`, "", badParams},
		{0, "eth_getLogs", `{"fromBlock":"0x62"}`, `"blockNumber":"0x64"`, nil},
		{0, "eth_getLogs", `{"fromBlock":"0x62","blockHash":null,"address":"0xAB"}`, `"address":"0xab"`, nil},
		{0, "eth_gasPrice", "", `"0x1`, nil},
		{0, "eth_getTransactionReceipt", fmt.Sprintf("%q", TransactionHash(101, 0)), "null", nil},
		{0, "eth_getTransactionByHash", fmt.Sprintf("%q", TransactionHash(101, 0)), `"blockHash":null`, nil},
		{0, "eth_getTransactionByHash", fmt.Sprintf("%q", TransactionHash(100, 0)), `"blockNumber":"0x64"`, nil},
		{0, "eth_mine", "", "", noMethod},
	} {
		got, failure := result(t, Chain{Finality: c.finality, Transactions: 2}, 100, c.method, c.params)
		if failure != c.failure || !strings.Contains(got, c.want) {
			t.Errorf("%s(%s): %.200s, %v", c.method, c.params, got, failure)
		}
	}
}

func TestStateByBlockHash(t *testing.T) {
	c := Chain{ReorgEvery: 5} // Block 100 is replaced when 101 arrives.
	old, replacement := c.at(100, 100).hash(), c.at(100, 101).hash()
	latest, _ := result(t, c, 100, "eth_getBalance", `"0xab","latest"`)
	for _, x := range []struct {
		head      int64
		hash      string
		canonical bool
		want      string
		failure   *Error
	}{
		{100, old, true, latest, nil},
		{101, old, false, latest, nil},
		{101, old, true, "", notCanonical},
		{100, replacement, false, "", noBlock},
		{99, old, false, "", noBlock},
	} {
		got, failure := result(t, c, x.head, "eth_getBalance", fmt.Sprintf(`"0xAB",{"blockHash":%q,"requireCanonical":%t}`, x.hash, x.canonical))
		if got != x.want || failure != x.failure {
			t.Errorf("%+v: %s, %v", x, got, failure)
		}
	}
}

func TestFailingContracts(t *testing.T) {
	for k, want := range []string{"execution reverted", "insufficient funds", "execution reverted", "out of gas", "execution reverted", "VM execution error"} {
		failed := 0
		for head := range int64(8) {
			_, failure := result(t, Chain{}, head, "eth_call", fmt.Sprintf(`{"to":%q},"latest"`, FailingContract(int64(k))))
			if failure != nil && strings.HasPrefix(failure.Message, want) {
				failed++
			}
		}
		if failed != 7 {
			t.Errorf("contract %d fails with %q in %d of 8 blocks", k, want, failed)
		}
	}
}

func TestProviderCompressesAndCounts(t *testing.T) {
	p := &Provider{Chain: Chain{Start: time.Now(), BlockTime: time.Hour, Transactions: 100}}
	s := httptest.NewServer(p)
	defer s.Close()
	resp, err := http.Post(s.URL, "application/json", strings.NewReader(`[{"id":1,"method":"eth_blockNumber"},{"id":2,"method":"eth_getBlockReceipts","params":["latest"]}]`))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if size := len(body) / 100; !json.Valid(body) || size < ReceiptBytes*95/100 || size > ReceiptBytes*105/100 {
		t.Errorf("%d bytes for each receipt: %.200s", size, body)
	}
	if !resp.Uncompressed || p.Bytes.Load() > int64(len(body))/4 || p.Units.Load() != 30 || p.Requests.Load() != 1 {
		t.Errorf("%d of %d bytes sent, %d units, %d requests", p.Bytes.Load(), len(body), p.Units.Load(), p.Requests.Load())
	}
}
