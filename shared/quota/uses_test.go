package quota

import "testing"

func TestUsesAreBoundedWhateverTheLimit(t *testing.T) {
	var u Uses
	for now := int64(0); now < 3*Second; now += 10_000 {
		u.Expire(now)
		u.Add(FreeAt(now, Second), Token)
	}
	if len(u.entries) > resolution*11/10 || u.Total() < 100_000*Token {
		t.Errorf("%d entries for %d tokens", len(u.entries), u.Total()/Token)
	}
}

func TestUses(t *testing.T) {
	var u Uses
	u.Add(30, 3)
	u.Add(10, 1)
	u.Add(20, 2)
	u.Remove(20, 1)
	u.Cut(2)
	if u.When(2) != 20 || u.When(3) != 30 || u.When(4) != Forever || u.Expire(20) != 2 || u.Total() != 1 {
		t.Errorf("%+v", u)
	}
}
