package admission

import (
	"sync/atomic"

	"apiproxy.internal/dataplane/internal/admission/closure"
	"apiproxy.internal/dataplane/internal/upstream/credential"
	"apiproxy.internal/dataplane/internal/upstream/forward"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// Key is one secret, ready to be sent. It is usable while it has a Credential and none of its three
// closures is closed.
type Key struct {
	// Name is unique among the keys of the account.
	Name string
	// Credential is nil while the secret is missing. CredentialError then says what to set.
	Credential      *credential.Credential
	CredentialError error
	// NotPermitted is why --bind-keys leaves the key without a Credential. It may be shown to callers.
	NotPermitted string
	// RequestFields selects the header fields that go to the provider with this key. It is nil
	// while the secret is missing.
	RequestFields *forward.Filter

	// ClosureName is the name under which operators disable a key of an account.
	ClosureName string
	// History outlives revisions that keep the secret. It is nil if there is no secret.
	History *KeyHistory

	// rejected is closed when the provider rejects the key; a new secret gets a new closure.
	// disabled is closed by operators. Both are nil unless the key belongs to an account.
	rejected, disabled *closure.Closure
	// secret is closed by operators, for all keys that have this secret.
	secret   *closure.Closure
	secretID string
	// suspect is the hash of the last request for which the provider refused the key. It is 0 if
	// the provider has accepted the key since.
	suspect atomic.Uint64
}

// NewKey makes a key that operators can disable by its secret.
func NewKey(name string, auth config.Auth, resolve func(config.SecretRef) (string, error), closures *closure.Set) *Key {
	k := &Key{Name: name}
	k.Credential, k.CredentialError = credential.Compile(auth, resolve)
	k.secretID = k.Credential.SecretID()
	k.secret = closures.Get(wire.SecretClosure(k.secretID))
	return k
}

// WithheldKey makes a key whose secret is not permitted for its destination, and so is never read.
func WithheldKey(name, reason string, closures *closure.Set) *Key {
	return &Key{Name: name, NotPermitted: reason, secret: closures.Get(wire.SecretClosure(""))}
}

// Assign makes it a key of an account, which can also be rejected, or disabled by its name.
func (k *Key) Assign(account string, closures *closure.Set) {
	k.ClosureName = wire.KeyClosure(account, k.Name)
	k.rejected, k.disabled = closures.Get(wire.RejectionClosure(k.ClosureName, k.Credential.Fingerprint())), closures.Get(k.ClosureName)
}

// Refused records that the provider has refused the key for the request with the given hash. The
// key is rejected only after two different requests were refused, because a single refusal may be
// due to something that the caller has sent.
func (k *Key) Refused(now int64, request uint64) {
	if before := k.suspect.Swap(request | 1); before != 0 && before != request|1 {
		k.Reject(now)
	}
}

// Reject takes the key out of use, until a trial succeeds, an operator enables it or its secret
// changes.
func (k *Key) Reject(now int64) { k.rejected.Close(now, closure.Forever, "bad_key") }

// Accepted records that the provider has accepted the key.
func (k *Key) Accepted() {
	if k.suspect.Load() != 0 {
		k.suspect.Store(0)
	}
}

// Usable reports whether requests may be sent with the key.
func (k *Key) Usable(now int64) bool {
	return k.Credential != nil && (k.rejected == nil || k.rejected.Left(now) == 0) && !k.Disabled(now)
}

// Disabled reports whether an operator has taken the key or its secret out of use.
func (k *Key) Disabled(now int64) bool {
	return k.disabled != nil && k.disabled.Left(now) > 0 || k.secret.Left(now) > 0
}

// State is one of the states of a key in package status.
func (k *Key) State(now int64) string {
	switch {
	case k.Disabled(now):
		return status.KeyDisabled
	case k.NotPermitted != "":
		return status.KeyNotPermitted
	case k.Credential == nil:
		return status.KeyMissing
	case k.rejected.Left(now) > 0:
		return status.KeyRejected
	}
	return status.KeyOK
}

// HasKey reports whether the provider has a key. Those of accounts are chosen for each attempt.
func (p *Provider) HasKey(now int64) bool {
	return p.Credential != nil && (p.Accounts != nil || !p.Disabled(now))
}

// NoKey tells a caller why none of the provider's keys is used.
func (p *Provider) NoKey(now int64) string {
	why := "all keys of the provider are disabled by an operator; apiproxy keys says why"
	for _, a := range p.Accounts {
		for _, k := range a.Keys {
			switch k.State(now) {
			case status.KeyNotPermitted:
				return k.NotPermitted
			case status.KeyMissing:
				why = "the keys of the provider are disabled by an operator or missing at this node; apiproxy keys says which"
			case status.KeyRejected:
				return k.rejected.Explain("the provider has rejected its key") + "; the key is retried within minutes, and apiproxy keys identifies it"
			}
		}
	}
	return why
}
