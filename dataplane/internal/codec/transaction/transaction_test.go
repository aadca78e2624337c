package transaction

import (
	"bytes"
	"encoding/hex"
	"testing"
)

const (
	eip155Sender = "9d8a62f656a8d1615c1294fd71e9cfb3e4855a4f"
	viemSender   = "f39fd6e51aad88f6f4ce6ab8827279cfffb92266"
	specsSender  = "a94f5374fce5edbc8e2a8697c15331677e6ebf0b"

	blobFields = "f8c00180050a8252089400000000000000000000000000000000000000aa8080f85bf8599400" +
		"00000000000000000000000000000000000123f842a0000000000000000000000000000000000000" +
		"0000000000000000000000000456a000000000000000000000000000000000000000000000000000" +
		"0000000000078964c080a06a30b3f8fd434b55ee40d662263ffa98ff9c31ca0f9bce61ca5de5019c" +
		"4d5e25a037e10e4f6ca934236d6bf064134f7c3203b7308a16d5c43b3c9ce8b8a6fbbcc7"
)

// The signed vectors are from EIP-155, viem, and Ethereum's execution-spec-tests.
var vectors = []struct {
	name, raw string
	nonce     uint64
	sender    string
}{
	{"EIP-155", "f86c098504a817c800825208943535353535353535353535353535353535353535880de0b6b3a76400008025a028ef61340bd939bc2195fe537567866003e1a15d3c71ff63e1590620aa636276a067cbe9d8997f761aecb703304b3800ccf555c9f3dc64214b297fb1966a3b6d83", 9, eip155Sender},
	{"legacy", "f85182031184773594008252088080801ba0462e5dabe6d0e82ac9d2832d5ecc815e317669ae2eb018c2a07ae6f3a4763618a003214adcddee51ee1d46cb12a694f5520c851581fe53c543c8999d45fa18de07", 785, viemSender},
	{"legacy with empty fields", "f8498080808080801ba0ed0dde91ca0736a47cbd91b770cd7b43c9a749edd966dcb5205ba2e0298d22e0a07372cfcbf5319fda0b7c5eebbdde6582b80de24cf9c5f4475a537a39e4156166", 0, viemSender},
	{"type 1", "01f84f0182031180825208808080c080a089cebce5c7f728febd1060b55837c894ec2a79dd7854350abce252fc2de96b5da039f2782c70b92f4b1916aa8db91453c7229f33458bd091b3e10a40f9a7e443d2", 785, viemSender},
	{"type 2", "02f8590182031184773594008504a817c800825208808080c001a06ea33b188b30a5f5d0d1cec62b2bac7203ff428a49048766596727737689043fa0255b74c8e704e3692497a29cd246ffc4344b4107457ce1c914fe2b4e09993859", 785, viemSender},
	{"type 3", "03" + blobFields, 0, specsSender},
	{"type 3 in its wrapper", "03f8c5" + blobFields + "c0c0c0", 0, specsSender},
	{"type 3 in the wrapper of EIP-7594, cut off in a blob", "03fa021a00" + blobFields + "01fa020004ba0200000000", 0, specsSender},
	{"type 4", "04f9010e018203118080825208808080c0f8bcf85d0194fba3912ca04dd458c843e2ee08967fc04f3579c2c38201a480a055f6b60208df4fec601dc838392e8512878d6d687889cbe2691787f6367fdd35a018af5c71f1d558a9167c47f67e49d1cde703e874c3ec1a5fb84d4a6abd5606f0f85b0a94fba3912ca04dd458c843e2ee08967fc04f3579c2c14580a039d02ee4d1a85269ed8470719ff4280912d7906f7d039af477994533784f8367a035169646947de890bbd468b60a5aba5b9b7fb7a08677f2389c3a9259d05e60f380a07489103f2133ff365733764c6aa9e30340bbbcca871283a38c7fe38f854d03e4a02f14f71225153db10143b7aba573e36c188e67f00453fbe31661f39746cfcd59", 785, viemSender},
	{"an unknown type", "08d282a5008203118080825208820000808080c0", 785, ""},
	{"ZKsync", "71c3078001", 7, ""},
	{"no signature, and leading zeros", "02c50182000780", 7, ""},
	{"a signature of zeros", "c90780808080801b8080", 7, ""},
	{"a wrong v", "c9078080808080050101", 7, ""},
}

func decode(t testing.TB, digits string) []byte {
	raw, err := hex.DecodeString(digits)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestParse(t *testing.T) {
	for _, v := range vectors {
		tx, ok := Parse(decode(t, v.raw))
		if !ok || tx.Nonce != v.nonce || hex.EncodeToString(tx.Sender) != v.sender {
			t.Errorf("%s: got nonce %d of %x (%t), want %d of %s", v.name, tx.Nonce, tx.Sender, ok, v.nonce, v.sender)
		}
	}
}

func TestParseWithoutANonce(t *testing.T) {
	for _, raw := range []string{"", "02", "80", "c0", "02c101", "02c301c100", "02c3018201", "ca89010000000000000000", "0200000007", "ff"} {
		if tx, ok := Parse(decode(t, raw)); ok {
			t.Errorf("%s: got %+v", raw, tx)
		}
	}
}

func TestAppendNumber(t *testing.T) {
	for n, want := range map[uint64]string{0: "80", 1: "01", 127: "7f", 137: "8189", 11155111: "83aa36a7"} {
		if got := hex.EncodeToString(appendNumber(nil, n)); got != want {
			t.Errorf("%d: got %s, want %s", n, got, want)
		}
	}
}

// The start of a transaction never shows another nonce or sender than all of it.
func FuzzParse(f *testing.F) {
	for _, v := range vectors {
		f.Add(decode(f, v.raw), uint(len(v.raw)/2-1))
	}
	f.Fuzz(func(t *testing.T, raw []byte, cut uint) {
		whole, hasNonce := Parse(raw)
		start, ok := Parse(raw[:cut%uint(len(raw)+1)])
		if ok && (!hasNonce || start.Nonce != whole.Nonce) {
			t.Errorf("the start has %+v, and the whole %+v", start, whole)
		}
		if start.Sender != nil && whole.Sender != nil && !bytes.Equal(start.Sender, whole.Sender) {
			t.Errorf("the start is from %x, and the whole from %x", start.Sender, whole.Sender)
		}
	})
}
