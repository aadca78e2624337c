package config

// presetZones has the time zone of each preset whose vendor does not end its days at midnight UTC.
var presetZones = map[string]string{"google-maps": "America/Los_Angeles"}

// zoneField has that zone in the record of a preset. A zone is a setting of an account, which a preset cannot
// name. Older records lack the field, so their providers keep UTC until the preset is adopted.
const zoneField = "zone"

func withZone(values *node, preset string) *node {
	if presetZones[preset] == "" {
		return values
	}
	return values.with(zoneField, &node{kind: kindString, text: presetZones[preset]})
}

// defaultRenewsOf is for a provider's account that has no renews.
func (d *Document) defaultRenewsOf(provider string) Renews {
	renews := defaultRenews()
	if zone := d.presets[provider].zone; zone != "" {
		renews.Zone = zone
	}
	return renews
}
