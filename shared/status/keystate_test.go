package status

import (
	"strings"
	"testing"
)

func TestDisabledKeyIsAProblemOnlyWithoutAUsableOne(t *testing.T) {
	for _, row := range []struct{ otherKey, account, want string }{
		{KeyOK, AccountOK, ""},
		{KeyDisabled, AccountNoKey, "key_disabled"},
		{KeyMissing, AccountNoKey, "account_without_key key_disabled"},
		{KeyRejected, AccountNoKey, "key_out key_disabled"},
	} {
		account := Account{Name: "main", State: row.account, Keys: []Key{{Name: "a", State: KeyDisabled}, {Name: "b", State: row.otherKey}}}
		doc := Document{Nodes: []Node{{State: Live}}, Providers: map[string]Provider{"api": {Credential: KeyOK, Accounts: []Account{account}}}}
		var kinds []string
		for _, p := range doc.FindProblems() {
			kinds = append(kinds, p.Kind)
		}
		if strings.Join(kinds, " ") != row.want {
			t.Errorf("the other key is %s: problems %v, want %q", row.otherKey, kinds, row.want)
		}
	}
}
