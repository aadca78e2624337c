package apply

import (
	"cmp"
	"slices"
	"strings"
)

const clientNetwork = "proxy-clients"

// networkOrder refuses to add the applications' network to the balancer if it sorts before all the present
// ones. Docker can publish ports through the first network, whose gateway is the address of clients on the host.
func networkOrder(in input) ([]string, error) {
	settings, err := in.settings()
	if err != nil {
		return nil, err
	}
	_, joins := settings.Services["nginx-lb"].Networks[clientNetwork]
	name := cmp.Or(settings.Networks[clientNetwork].Name, in["project"]+"_"+clientNetwork) // Compose 1 prints no default name.
	present := strings.Fields(in["networks"])
	if !joins || len(present) == 0 || name >= slices.Min(present) {
		return nil, nil
	}
	first := slices.Min(present)
	return []string{
		"the balancer's new network " + name + " sorts before " + first + ", so clients on this machine would get another address.",
		"Add this under networks in your Compose override, and run make apply again:",
		"  " + clientNetwork + ": {name: " + first + "_" + name + "}",
	}, nil
}
