package stall

import "testing"

// heights gives an upstream's head at a second.
type heights func(at int64) int64

func every(seconds int64) heights { return func(at int64) int64 { return 1000 + at/seconds } }

func (h heights) stopped(from, to int64) heights {
	return func(at int64) int64 {
		if from <= at && at < to {
			return h(from)
		}
		return h(at)
	}
}

// after makes a block after each of the pauses, and then none.
func after(pauses ...int64) heights {
	return func(at int64) int64 {
		height := int64(1000)
		for _, pause := range pauses {
			at -= pause
			if at >= 0 {
				height++
			}
		}
		return height
	}
}

func TestWhenHeadIsStalled(t *testing.T) {
	const never = 0
	for _, row := range []struct {
		name string
		head heights
		want int64
	}{
		{"a block a second", every(1).stopped(100, 9999), 160},
		{"ten slow blocks", every(12).stopped(120, 9999), 240},
		{"a short pause", every(1).stopped(100, 159), never},
		{"two missed slots", after(12, 12, 12, 12, 12, 12, 12, 12, 12, 36, 12, 12, 12), 180 + 140},
		{"no earlier blocks", after(), never},
		{"bursts", after(1, 1, 1, 1, 1, 1, 30, 1, 1, 1, 1, 1), never},
		{"blocks on demand", after(5, 1, 40, 3, 70, 2, 25, 1, 50), never},
		{"one false height", func(at int64) int64 { return 1000 + at + 5000*max(0, 1-max(at-50, 50-at)) }, never},
	} {
		var d Detector
		var got int64
		for at := int64(1); at < 1000 && got == never; at++ {
			d.Observe(at*second, "first", uint64(row.head(at)), 0)
			if d.Stalled(at*second) != nil {
				got = at
			}
		}
		if got != row.want {
			t.Errorf("%s: stalled at %d s, want %d", row.name, got, row.want)
		}
		if names := d.Stalled(2000 * second); names != nil {
			t.Errorf("%s: %v is listed without traffic", row.name, names)
		}
	}
}

func TestNewNodeGoesByOtherNodesBlocks(t *testing.T) {
	var d Detector
	d.Observe(second, "first", 1000, 1100)
	d.Observe(61*second, "first", 1000, 1160)
	if d.Stalled(61*second) == nil {
		t.Error("the head is not stalled")
	}
	d.Observe(62*second, "first", 1001, 1161)
	if d.Stalled(62*second) != nil {
		t.Error("the head is stalled after a new block")
	}
}
