package lease

import "fmt"

// This file has the methods that exist only for programs that use simapi.

// Estimate is EstimateTurn in both released forms. The last argument is a Turn or, as in 0.5.0, the
// time of arrival in nanoseconds. Any other type is a programming error, and causes a panic.
func (w *Window) Estimate(now, cost int64, turnOrArrival any) int64 {
	var turn Turn
	switch value := turnOrArrival.(type) {
	case Turn:
		turn = value
	case int64:
		turn.Arrived = value
	case int: // This is the type of an untyped constant such as 0.
		turn.Arrived = int64(value)
	case float64: // This is the type of an untyped constant such as 5e9.
		turn.Arrived = int64(value)
	default:
		panic(fmt.Sprintf("Window.Estimate: the last argument has the type %T; pass a Turn or an int64", value))
	}
	return w.EstimateTurn(now, cost, turn)
}
