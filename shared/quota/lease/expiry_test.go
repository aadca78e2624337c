package lease

import (
	"testing"

	"apiproxy.internal/shared/quota"
)

// Two nodes have standby shares of 4 tokens and 10 a second. One is cut off, and the other borrows its
// tokens until it takes its share back.
func TestBorrowedTokensExpireBeforeTheirOwnerEarnsThemAgain(t *testing.T) {
	const burst, lentAt = 8, quota.StandbyAfter - 200*ms
	owner, _ := thinLease(0)
	borrower, loan := thinLease(0)
	loan.Seq, loan.Stamp, loan.Nonce, loan.Life = 2, 2, lentAt, quota.StandbyAfter-lentAt
	loan.Granted = loan.Granted.Plus(quota.Part{Capacity: burst * quota.Token, Tokens: burst * quota.Token})
	borrower.Apply(lentAt, loan)
	if level := borrower.level(lentAt); level != burst*quota.Token {
		t.Fatalf("the node has borrowed %d micro-tokens", level)
	}
	owner.expire(quota.StandbyAfter)
	const now = quota.StandbyAfter + 500*ms
	borrower.expire(now)
	if own, borrowed := owner.admits(now), borrower.admits(now); own != 4 || own+borrowed > burst {
		t.Errorf("the nodes admit %d and %d requests at once, and the burst is %d", own, borrowed, burst)
	}
}
