package config

import "maps"

// FinishesAbandonedGETs reports whether a provider's cacheable GET goes on after its caller has left. That is known
// to be harmless only at the vendors of the presets. Elsewhere a GET may be a long poll, which would consume a message.
//
// The record of presets supplies this default, because a value in each preset would make the stored document
// unreadable for 0.13.0, and would be missing from the revisions of that release.
func (d *Document) FinishesAbandonedGETs(provider string) bool {
	if stated := d.Providers[provider].FinishAbandonedGETs; stated != nil {
		return *stated
	}
	return d.PresetOf(provider) != ""
}

// endAbandonedGETs writes finish_abandoned_gets: false into new input, at each REST provider that has max_concurrent
// and no preset. Where a stored revision lacks that, max_concurrent lets a GET go on, also on nodes of 0.14.0.
func (d *Document) endAbandonedGETs() {
	for name, p := range d.Providers {
		if p.MaxConcurrent > 0 && p.FinishAbandonedGETs == nil && p.Protocol != ProtocolJSONRPC && d.PresetOf(name) == "" {
			p.FinishAbandonedGETs = new(false)
			d.Providers[name] = p
			d.endedGETs = append(d.endedGETs, name)
		}
	}
}

// keepAbandonedGETs undoes endAbandonedGETs for the providers that turn out to be no new input, or to have a preset.
func (d *Document) keepAbandonedGETs(before *Document) {
	d.Providers = maps.Clone(d.Providers)
	for _, name := range d.endedGETs {
		p, old := d.Providers[name], before.Providers[name]
		if d.PresetOf(name) != "" || (old.MaxConcurrent > 0 && old.FinishAbandonedGETs == nil) {
			p.FinishAbandonedGETs = nil
			d.Providers[name] = p
		}
	}
}
