package everyday

import (
	"encoding/json"
	"maps"
	"net/http"
	"strings"

	"apiproxy.internal/loadtest/fakeprovider/sockets"
	"apiproxy.internal/loadtest/internal/rig"
)

// subscribe opens a socket at each node. Only presets with a plan have sockets.
func (r *run) subscribe() {
	if r.plans == nil {
		return
	}
	header := http.Header{}
	if r.kind == kubernetes {
		header.Set("X-Proxy-Token", appToken)
	}
	for _, p := range r.pods {
		err := sockets.Subscribe(r.cluster.Client.Transport.DialContext, p.url+"/alchemy", header)
		if err != nil {
			r.find("unserved/socket", "at %s: %v", p.name, err)
		}
	}
}

// checkUsage compares each usage report with the bills since the start.
func (r *run) checkUsage() {
	billed := map[string]float64{}
	for _, usage := range r.fake.Usage(false) {
		provider, _, _ := strings.Cut(usage.Account, "/")
		for _, period := range usage.Windows[0].Periods {
			billed[provider] += float64(period.Used) / 1000
		}
	}
	maps.DeleteFunc(billed, func(_ string, units float64) bool { return units == 0 })
	for _, by := range []string{"provider", "account", "cost", "caller", "day"} {
		var report struct {
			Rows []struct {
				Key, Provider string
				Charged       float64
			}
		}
		rig.Must(r.t, json.Unmarshal([]byte(r.call(http.MethodGet, "/usage?from="+r.start.UTC().Format("2006-01-02")+"&by="+by, "")), &report))
		for provider, units := range billed {
			var charged float64
			for _, row := range report.Rows {
				if row.Provider == provider || (row.Provider == "" && strings.HasPrefix(row.Key, provider)) {
					charged += row.Charged
				}
			}
			if charged != units {
				r.find("usage/"+provider+"/"+by, "charged %g; the provider has billed %g", charged, units)
			}
		}
	}
}
