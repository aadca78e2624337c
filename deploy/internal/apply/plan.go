package apply

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// service is an entry in the output of "compose config". Compose 1 prints no JSON.
type service struct {
	Image       string
	Build       any
	Ports       []port
	Environment map[string]string
	Networks    map[string]any
}

type composeSettings struct {
	Services map[string]service
	Networks map[string]struct{ Name string }
}

func (in input) settings() (s composeSettings, _ error) {
	if yaml.Unmarshal([]byte(in["settings"]), &s) != nil {
		return s, errors.New("cannot read the output of compose config") // The cause may quote a secret.
	}
	return s, nil
}

type port struct {
	Address   string `yaml:"host_ip"`
	Published string
	Protocol  string
}

// UnmarshalYAML also reads the short syntax that Compose 1 prints, such as 127.0.0.1:80:8080/tcp.
func (p *port) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind != yaml.ScalarNode {
		type longSyntax port
		return node.Decode((*longSyntax)(p))
	}
	mapping, protocol, _ := strings.Cut(node.Value, "/")
	host, _ := cutLastColon(mapping)
	address, published := cutLastColon(host)
	*p = port{Address: strings.Trim(address, "[]"), Published: published, Protocol: protocol}
	return nil
}

func cutLastColon(text string) (before, after string) {
	i := strings.LastIndexByte(text, ':')
	return text[:max(i, 0)], text[i+1:]
}

// plan compares the Compose files with the containers. The first word of a line says what follows:
//
//	refuse REASON
//	direction upgrade|rollback
//	from TAG
//	to TAG
//	file PATH                  the controller's configuration file
//	balancer IMAGE
//	image SERVICE IMAGE BUILT  one of our images; BUILT is true if this service builds it
//	pull SERVICE IMAGE         an image from a registry
//	port SERVICE ADDRESS:PORT
func plan(in input) ([]string, error) {
	settings, err := in.settings()
	if err != nil {
		return nil, err
	}
	services := settings.Services
	direction, from, refusal := findDirection(services, in["containers"], in["release"])
	refusal = cmp.Or(refusal, grafanaRefusal(services["grafana"]))
	if refusal != "" {
		return []string{"refuse " + refusal}, nil
	}
	lines := []string{
		"direction " + direction, "from " + from, "to " + tagOf(services["control-plane"].Image),
		"file " + services["control-plane"].Environment["APIPROXY_CONFIG"], "balancer " + services["nginx-lb"].Image,
	}
	taken := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(services)) {
		s := services[name]
		if strings.HasPrefix(s.Image, "api-proxy/") {
			lines = append(lines, fmt.Sprintf("image %s %s %t", name, s.Image, s.Build != nil))
		} else if s.Image != "" && s.Build == nil {
			lines = append(lines, "pull "+name+" "+s.Image)
		}
		for _, address := range s.fixedTCPPorts() {
			if taken[address] {
				return []string{"refuse " + address + " is published twice. Choose another port in .env."}, nil
			}
			taken[address] = true
			lines = append(lines, "port "+name+" "+address)
		}
	}
	return lines, nil
}

// fixedTCPPorts leaves out ranges, and ports that Docker chooses.
func (s service) fixedTCPPorts() (addresses []string) {
	for _, p := range s.Ports {
		if number, _ := strconv.Atoi(p.Published); number > 0 && p.Protocol != "udp" {
			addresses = append(addresses, net.JoinHostPort(cmp.Or(p.Address, "0.0.0.0"), p.Published))
		}
	}
	return addresses
}
