package status

import (
	"time"

	"apiproxy.internal/shared/config"
)

// Month is what was used of an account since it renewed. Amounts are units.
type Month struct {
	Name             string   // of the account in the cluster
	Providers        []string // that use it
	Label            string   // of the account at the first of them
	Unit             string
	Price            *config.Price // may be nil
	Begin, End       time.Time
	Limited          bool                 // its longest window lasts from Begin to End; if not, this is the calendar's month
	Days             []map[string]float64 // charged by caller, from the day of Begin to today
	Methods          map[string]float64   // charged by rule, and for catch-all rules by method; "" is none
	Charged, Saved   float64
	Unpriced         int64   // requests whose cost Charged lacks
	StillToBeCharged float64 // until End, at the pace of yesterday and today
}

// Saving is what the cache has saved at a provider, beside what was charged in the same time.
type Saving struct {
	Unit           string
	Charged, Saved float64
}
