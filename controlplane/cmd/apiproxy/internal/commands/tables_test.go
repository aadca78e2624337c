package commands

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/status"
)

func TestCallersAreListedByWhatTheySpent(t *testing.T) {
	rows := []client.UsageRow{{Key: "@a", Charged: "9", Unit: "CU"}, {Key: "@b", Charged: "70", Unit: "tokens"}, {Key: "@c", Charged: "10.5", Unit: "CU"}}
	var out bytes.Buffer
	if err := drawTo(&out, func(t *table) { usageTable(t, "caller", rows) }); err != nil {
		t.Fatal(err)
	}
	if got := regexp.MustCompile(`@.`).FindAllString(out.String(), -1); !slices.Equal(got, []string{"@c", "@a", "@b"}) {
		t.Error(&out)
	}
}

func TestLargeReservationsAreShown(t *testing.T) {
	for reserved, want := range map[float64]string{2: "100, 10 %", 800: "100, 10 %, 800 reserved"} {
		if got := usedWords(&status.Window{Limit: 1000, Used: 100, Reserved: reserved, ResetsAt: new(time.Time)}); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestLongHoldsShowTheirDate(t *testing.T) {
	until := time.Now().Add(24 * time.Hour)
	if got := breakerWords(status.Breaker{Forced: &status.Forced{Until: until}}); !strings.HasSuffix(got, until.Format(timeLayout)) {
		t.Error(got)
	}
}
