package wire

import "apiproxy.internal/shared/quota"

// LevelsKey is that of the Levels in ConfigBucket.
const LevelsKey = "levels"

// Levels are the tokens that a leader has left at a clean stop, of the limits that no node was using.
// Only the leader of the next epoch may take them over, so that nobody gets them twice.
type Levels struct {
	Head
	Epoch uint64 `json:"epoch"`
	// Tokens are micro-tokens, by the name of the limit.
	Tokens map[string]int64 `json:"tokens"`
	// Owners let the next leader recognize the windows of accounts that are renamed while no leader runs.
	Owners []quota.Owner `json:"owners,omitempty"`
}
