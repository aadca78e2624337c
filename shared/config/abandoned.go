package config

// FinishesAbandonedGETs reports whether a provider's GET may go on after its caller has left. That is known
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
