package commands

import (
	"strconv"

	"apiproxy.internal/controlplane/client"
)

// listedUserLimit is a provider's per_user in the API's list of limits.
type listedUserLimit struct {
	client.Limit

	Enforce *bool
}

func (l *listedUserLimit) draw(t *table, provider, unit string) {
	note := unit + " of each end user"
	if l.Enforce != nil && !*l.Enforce {
		note += ", not enforced"
	}
	t.row(provider+"/per_user", rate(l.Rate), strconv.FormatInt(l.Burst, 10), "", note)
}
