package dispatch

import "testing"

func TestRoomKeepsNothingOfFinishedWaits(t *testing.T) {
	var r Room
	lines := []line{{name: "a"}, {name: "a"}, {name: "b"}, {name: perIPLine}, {name: perIPLine}}
	for i, l := range lines {
		if !r.enter(l, int64(i+1), 100) {
			t.Fatalf("request %d finds no room", i)
		}
	}
	for i, l := range lines {
		r.leave(l, int64(i+1))
	}
	if r.all != (occupancy{}) || len(r.byProvider)+len(r.byAddress) != 0 {
		t.Errorf("the room still has %v, %v and %v", r.all, r.byProvider, r.byAddress)
	}
}
