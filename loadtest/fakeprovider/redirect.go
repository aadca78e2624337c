package fakeprovider

import "apiproxy.internal/shared/config"

// Redirect returns a copy of doc whose presets go to the fake providers at addr.
func Redirect(doc *config.Document, addr string) *config.Document {
	fake := *doc
	fake.Providers = make(map[string]config.Provider, len(doc.Providers))
	for name, p := range doc.Providers {
		if _, err := ParseProvider(name); err == nil {
			p.Upstream = "http://" + addr + "/" + name
			if p.WebSocket != nil {
				local := *p.WebSocket
				local.Upstream, p.WebSocket = "", &local
			}
		}
		fake.Providers[name] = p
	}
	return &fake
}
