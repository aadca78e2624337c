package outcome

// PaidReason says why the cache could not serve a request that the provider has charged.
type PaidReason uint8

// The reasons. docs/reference/caching.md explains them.
const (
	PaidMiss PaidReason = iota
	PaidExpired
	PaidHeader
	PaidSpelling
	PaidVariant
	PaidNoCache
	PaidCredentials
	PaidSetCookie
	PaidTooLarge
	PaidUnstorable
	PaidUncacheable
	PaidBypass
	PaidBackground
	PaidReasons // how many there are
)

var paidWords = [PaidReasons]string{
	PaidMiss: "miss", PaidExpired: "expired", PaidHeader: "header", PaidSpelling: "spelling", PaidVariant: "variant",
	PaidNoCache: "no_cache", PaidCredentials: "credentials", PaidSetCookie: "set_cookie", PaidTooLarge: "too_large",
	PaidUnstorable: "unstorable", PaidUncacheable: "uncacheable", PaidBypass: "bypass", PaidBackground: "background",
}

// String is the word of labels and of the status.
func (r PaidReason) String() string { return paidWords[r] }
