package apply

import (
	"net/netip"
	"slices"
	"strings"
)

// isOpen reports whether other machines reach one of the service's published ports.
func (s service) isOpen() bool {
	return slices.ContainsFunc(s.Ports, func(p port) bool {
		address, _ := netip.ParseAddr(p.Address) // An empty one means all addresses.
		return !address.IsLoopback()
	})
}

// grafanaRefusal is empty unless other machines could log in to Grafana with the shipped password.
func grafanaRefusal(grafana service) string {
	if !grafana.isOpen() || grafana.Environment["GF_SECURITY_ADMIN_PASSWORD"] != "admin" {
		return ""
	}
	return "MONITORING_BIND opens Grafana to other machines, but its password is admin. Set GRAFANA_PASSWORD in .env. " +
		"An existing volume keeps its password, so first run: docker compose exec grafana grafana cli admin reset-admin-password NEW"
}

// closingRefusal judges a run that would move the balancer from an open address to loopback. The section
// ports has the addresses at which it is published.
func closingRefusal(in input) ([]string, error) {
	settings, err := in.settings()
	if err != nil {
		return nil, err
	}
	wasOpen := slices.ContainsFunc(strings.Fields(in["ports"]), func(text string) bool {
		published, err := netip.ParseAddr(text)
		return err == nil && !published.IsLoopback()
	})
	switch {
	case !wasOpen || settings.Services["nginx-lb"].isOpen():
		return nil, nil
	case settings.Services["api-proxy"].Environment["PROXY_BIND"] == "" && in["exported"] == "":
		return []string{
			"other machines reach the balancer, but .env has no PROXY_BIND, so its ports would close.",
			"Write PROXY_BIND=127.0.0.1 to close them. To keep them open, write PROXY_BIND=0.0.0.0, and set proxy.unknown_callers or proxy.allowed_ips.",
		}, nil
	case in["kept"] != "": // The new nodes would take all its clients for this machine.
		return []string{"PROXY_BIND closes the balancer's ports, so it must be replaced. Run make apply without BALANCER=keep."}, nil
	}
	return nil, nil
}
