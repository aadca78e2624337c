package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/security/egress"
)

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// proxyFor is the proxy that leads to a webhook, or nil. The controller's HTTPS_PROXY applies if
// egress_proxy is not set, or if only the nodes have its credentials.
func proxyFor(target *url.URL, setting *config.EgressProxy, lookup func(string) (string, bool)) (*url.URL, error) {
	fromEnv, envErr := http.ProxyFromEnvironment(&http.Request{URL: target})
	proxy, err := egress.Resolve(setting, lookup)
	addr := net.JoinHostPort(target.Hostname(), cmp.Or(target.Port(), defaultPorts[target.Scheme]))
	switch {
	case setting == nil && envErr != nil:
		return nil, errors.New("the controller cannot use its HTTP_PROXY")
	case setting == nil:
		return fromEnv, nil
	case proxy.Bypasses(target.Scheme, addr):
		return nil, nil
	case err != nil && fromEnv != nil:
		return fromEnv, nil
	case err != nil:
		return nil, fmt.Errorf("the controller cannot use proxy.egress_proxy: %w", err)
	case proxy.Addr == "":
		return nil, nil
	}
	u := &url.URL{Scheme: "http", Host: proxy.Addr}
	if proxy.User != "" {
		u.User = url.UserPassword(proxy.User, proxy.Password)
	}
	return u, nil
}

// settingInUse is setting if proxyFor has made proxy from it, and otherwise nil.
func settingInUse(setting *config.EgressProxy, proxy *url.URL, lookup func(string) (string, bool)) *config.EgressProxy {
	resolved, _ := egress.Resolve(setting, lookup) // The address is known also without the credentials.
	if proxy == nil || proxy.Host != resolved.Addr {
		return nil
	}
	return setting
}

// tunnelError is the status with which a proxy refused CONNECT.
type tunnelError int

func (e tunnelError) Error() string {
	return fmt.Sprintf("the egress proxy refused the connection with status %d", int(e))
}

func checkTunnel(_ context.Context, _ *url.URL, _ *http.Request, response *http.Response) error {
	if response.StatusCode != http.StatusOK {
		return tunnelError(response.StatusCode)
	}
	return nil
}
