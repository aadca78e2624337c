package commands

import (
	"math/rand/v2"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestNamesDoNotLookLikeKeys(t *testing.T) {
	for _, name := range []string{
		"COINGECKO_API_KEY_2", "WEB3_L2_E2E_ALCHEMY_KEY_2027Q1", "alchemy_key_team_b", "coingeckoProApiKey", "COINMARKETCAPAPIKEY",
		"zerion-2027-01.key", "/run/secrets/0f3a9c17be5d4c2a8e61",
	} {
		if config.LooksLikeKey(name) {
			t.Errorf("%s is taken for a key", name)
		}
	}
}

func TestRandomKeysAreRecognized(t *testing.T) {
	const capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	const mixed = capitals + "abcdefghijklmnopqrstuvwxyz"
	random := rand.New(rand.NewPCG(1, 2))
	for _, form := range []struct {
		prefix, alphabet   string
		length, mostMissed int
	}{
		{"zk_dev_", "0123456789abcdef", 32, 0},
		{"CG-", mixed, 24, 0},
		{"", capitals, 34, 0},
		{"", mixed + "_-", 32, 0},
		{"", mixed + "_-", 21, 20}, // A short key can read like a name.
	} {
		missed := 0
		for range 1000 {
			key := []byte(form.prefix)
			for range form.length {
				key = append(key, form.alphabet[random.IntN(len(form.alphabet))])
			}
			if !config.LooksLikeKey(string(key)) {
				missed++
			}
		}
		if missed > form.mostMissed {
			t.Errorf("%d of 1000 keys are taken for names: %+v", missed, form)
		}
	}
}
