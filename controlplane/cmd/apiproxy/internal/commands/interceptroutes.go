package commands

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"apiproxy.internal/controlplane/cmd/apiproxy/internal/intercept"
	"apiproxy.internal/shared/config"
)

var prefixForm = regexp.MustCompile(`^\w[\w.~-]*(/\w[\w.~-]*)*$`)

// addRoutes reads PROVIDER or PROVIDER=URL. It uses the catalog and not the configuration, so
// that an application starts without a controller, and needs no access to one.
func addRoutes(routes *intercept.Routes, word string) error {
	prefix, address, hasURL := strings.Cut(word, "=")
	prefix = strings.Trim(prefix, "/")
	given, err := url.Parse(address)
	if err != nil || !prefixForm.MatchString(prefix) {
		return errors.New("write PROVIDER or PROVIDER=https://HOST")
	}
	isKnown := false
	var vendors []string
	for _, preset := range config.Catalog() {
		vendors = append(vendors, vendorOf(preset))
		if !hasURL && vendorOf(preset) != prefix {
			continue
		}
		for _, e := range endpointsOf(preset) {
			switch {
			case hasURL && !e.isVendorOf(given):
				continue
			case hasURL:
				e.moveTo(given)
			case strings.HasPrefix(e.url.Host, "your-"):
				return fmt.Errorf("each customer of %s has another host; write %[1]s=https://HOST", prefix)
			}
			isKnown = true
			if err = routes.Add(prefix, e.url.String(), e.auth); err != nil {
				return err
			}
		}
	}
	switch {
	case isKnown:
		return nil
	case hasURL:
		return routes.Add(prefix, address, config.Auth{})
	}
	return fmt.Errorf("unknown provider; write PROVIDER=https://HOST with the application's built-in URL, or one of %s", strings.Join(slices.Compact(vendors), ", "))
}

// vendorEndpoint is a URL of the catalog, with the place of its key.
type vendorEndpoint struct {
	url  *url.URL
	auth config.Auth
}

// endpointsOf ignores errors, because a test reads all presets.
func endpointsOf(preset string) []vendorEndpoint {
	p, _ := presetOf(preset)
	upstream, _ := url.Parse(p.Upstream)
	endpoints := []vendorEndpoint{{upstream, p.Auth}}
	if socket := p.WebSocket; socket != nil {
		upstream, _ = url.Parse(cmp.Or(socket.Upstream, p.Upstream))
		endpoints = append(endpoints, vendorEndpoint{upstream, *cmp.Or(socket.Auth, &p.Auth)})
	}
	return endpoints
}

// isVendorOf compares domains, because vendors have a host for each network or plan.
func (e vendorEndpoint) isVendorOf(u *url.URL) bool {
	labels := strings.Split(e.url.Host, ".")
	domain := strings.Join(labels[len(labels)-2:], ".")
	return strings.HasSuffix(strings.ToLower(u.Hostname()), "."+domain)
}

// moveTo takes the host of u, and its path unless that may contain the key.
func (e vendorEndpoint) moveTo(u *url.URL) {
	isBareCatalogHost := u.Host == e.url.Host && strings.Trim(u.Path, "/") == ""
	if e.auth.Type != config.AuthPath && !isBareCatalogHost {
		e.url.Path = u.Path
	}
	e.url.Scheme = u.Scheme
	e.url.Host = u.Host
}
