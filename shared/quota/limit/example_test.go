package limit_test

import (
	"fmt"
	"time"

	"apiproxy.internal/shared/quota/limit"
)

// Two requests a second, three at once: the time is an argument.
func ExampleBucket_Take() {
	now := int64(0)
	b := limit.NewBucket(now, limit.Params{Num: 2, Den: 1, Burst: 3})
	for range 4 {
		d := b.Take(now)
		fmt.Println(d.OK, d.Remaining, time.Duration(d.RetryAfter))
	}
	now += int64(500 * time.Millisecond)
	fmt.Println(b.Take(now).OK)
	// Output:
	// true 2 0s
	// true 1 0s
	// true 0 500ms
	// false 0 500ms
	// true
}
