package status

import "slices"

// KeyNoneUsable is the KeyState of a provider whose keys are all disabled or missing.
const KeyNoneUsable = "none usable"

// HasRejectedKey reports whether the provider has rejected one of the account's keys.
func (a *Account) HasRejectedKey() bool {
	return slices.ContainsFunc(a.Keys, func(k Key) bool { return k.State == KeyRejected })
}

func (a *Account) hasOnlyDisabledKeys() bool {
	return len(a.Keys) > 0 && !slices.ContainsFunc(a.Keys, func(k Key) bool { return k.State != KeyDisabled })
}

// KeyState says in a word how the provider's API key is. Unlike the field credential, which says
// whether the nodes have one, it also tells what the provider makes of it.
func (p *Provider) KeyState() string {
	denied := slices.ContainsFunc(p.Outcomes.Causes, func(c Cause) bool { return c.Cause == "credential" })
	noKey := len(p.Accounts) > 0 && !slices.ContainsFunc(p.Accounts, func(a Account) bool { return a.State != AccountNoKey })
	switch {
	case denied && p.Outcomes.MostlyUnserved(), noKey && slices.ContainsFunc(p.Accounts, func(a Account) bool { return a.HasRejectedKey() }):
		return KeyRejected
	case noKey && p.Credential == KeyOK:
		return KeyNoneUsable
	}
	return p.KeyVerdict.refine(p.Credential)
}

// KeyUntried is shown for a key that the provider has neither accepted nor rejected.
const KeyUntried = "not tried yet"

// ShownState is State, unless that is ok and the provider has not accepted the key.
func (k *Key) ShownState() string { return k.Verdict.refine(k.State) }

func (v Verdict) refine(state string) string {
	switch {
	case state == KeyOK && v.State == VerdictRejected:
		return KeyRejected
	case state == KeyOK && v.State == VerdictUntried:
		return KeyUntried
	}
	return state
}
