package node

import (
	"cmp"
	"net"
	"net/netip"

	"apiproxy.internal/shared/config"
)

// warnExposed warns, once in a node's life, that strangers can spend its keys.
func (n *Node) warnExposed(doc *config.Document) {
	if n.options.servesStrangers(doc) {
		n.exposedOnce.Do(func() {
			n.log.Warn("anyone who reaches this address can use the providers' keys", "listen", n.options.Listen,
				"remedy", "set proxy.allowed_ips, or add callers and set proxy.unknown_callers to refuse, or listen on 127.0.0.1")
		})
	}
}

// exposures lists the kinds of advice about the ways in which strangers can use this node.
func (o *Options) exposures(doc *config.Document) (kinds []string) {
	if o.servesStrangers(doc) {
		kinds = append(kinds, "proxy_open")
	}
	// Compose's balancer keeps these pages to itself if it has an address.
	if !isLoopback(o.Listen) && o.AdminListen == "" && o.BalancerAddress == "" {
		kinds = append(kinds, "status_open")
	}
	if !o.RefuseWebPages && doc.Proxy.CORS == nil {
		kinds = append(kinds, "web_pages_allowed")
	}
	if !o.BindKeys && o.NATSURL != "" {
		kinds = append(kinds, "keys_unbound")
	}
	return kinds
}

func (o *Options) servesStrangers(doc *config.Document) bool {
	refusesStrangers := doc.Proxy.UnknownCallers == config.UnknownRefuse || len(doc.Proxy.AllowedIPs) > 0
	return !refusesStrangers && !isLoopback(cmp.Or(o.BalancerAddress, o.Listen))
}

// isLoopback takes a host with or without a port.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	addr, _ := netip.ParseAddr(host)
	return host == "localhost" || addr.IsLoopback()
}
