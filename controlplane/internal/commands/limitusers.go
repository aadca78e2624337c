package commands

import (
	"context"
	"strconv"
	"strings"

	"apiproxy.internal/controlplane/client"
)

// perUserSuffix follows a provider's name in the name of its limit for each end user.
const perUserSuffix = "/per_user"

// listedUserLimit is a provider's per_user in the API's list of limits.
type listedUserLimit struct {
	client.Limit

	Enforce *bool
}

func (l *listedUserLimit) draw(t *table, provider string) {
	note := "each end user"
	if l.Enforce != nil && !*l.Enforce {
		note += ", not enforced"
	}
	t.row(provider+perUserSuffix, rate(l.Rate), strconv.FormatInt(l.Burst, 10), "", note)
}

// userLimitOf returns the provider of the name PROVIDER/per_user.
func userLimitOf(name string) (provider string, ok bool) {
	provider, ok = strings.CutSuffix(name, perUserSuffix)
	return provider, ok && !strings.Contains(provider, "/")
}

// patchUserLimit merges fields into a provider's per_user. A nil object removes the limit.
func (a *app) patchUserLimit(ctx context.Context, p publishing, provider string, fields object) error {
	return a.patchProvider(ctx, p, provider, object{"providers": object{provider: object{"per_user": fields}}})
}
