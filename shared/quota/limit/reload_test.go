package limit

import "testing"

func TestUnchangedParametersGiveNoTokenEarly(t *testing.T) {
	p := Params{Num: 1, Den: 1, Burst: 1}
	b := NewBucket(0, p)
	b.Take(0)
	b.Configure(second, p)
	if b.Take(second / 2).OK {
		t.Error("a request that read its clock before the reload got the token of a later moment")
	}
	if !b.Take(second).OK {
		t.Error("the token is lost")
	}
}
