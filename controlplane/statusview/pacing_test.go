package statusview

import (
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
)

func TestPacedWindowIsNoWarning(t *testing.T) {
	w := status.Window{Name: "month", Limit: 100, Used: 50, Pacing: &status.Pacing{AgeSeconds: 520}}
	got := english.newWindowView(time.Time{}, "credits", w)
	if got.Level != ok || !strings.Contains(got.Text, "data is up to 9 minutes old so that the month lasts") {
		t.Errorf("got %+v", got)
	}
}
