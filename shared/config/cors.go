package config

import (
	"net/url"
	"strings"
)

// CORS says which web pages may call the proxy.
type CORS struct {
	// Origins are those of the pages, such as "https://app.example". An empty list keeps all
	// other sites out.
	Origins []string `json:"origins"`
}

func (r *report) origins(path string, origins []string) {
	for i, origin := range origins {
		u, err := url.Parse(origin)
		switch {
		case err != nil || u.Host == "" || origin != u.Scheme+"://"+u.Host || strings.Contains(origin, "*"):
			r.refuse(item(path, i), "is not a valid origin", `write scheme, host and optional port, such as "https://app.example"`)
		case (u.Scheme == "https" && u.Port() == "443") || (u.Scheme == "http" && u.Port() == "80"):
			r.refuse(item(path, i), "never matches: browsers leave out the default port", "remove :"+u.Port())
		}
	}
}
