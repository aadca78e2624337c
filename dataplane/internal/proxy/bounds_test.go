package proxy

import "time"

// Callers can observe these values, so the tests state them independently of their owners.
const (
	quotaExceeded = "https://iana.org/assignments/http-problem-types#quota-exceeded"
	maxSearched   = 1 << 20
	maxHandedOver = 16 << 10
	maxChecked    = 64 << 20
	maxRouteName  = 128
	batchPatience = 2 * time.Second
)
