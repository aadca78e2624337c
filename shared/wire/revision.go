package wire

import "apiproxy.internal/shared/config"

// head lets a revision pass the check of versions up to config.NewestFormat. Its version follows the
// settings in its document, and can be higher than that of the other messages.
func (e ConfigEntry) head() Head {
	if e.V <= config.NewestFormat() {
		e.V = min(e.V, Version)
	}
	return e.Head
}
