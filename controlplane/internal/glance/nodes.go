package glance

import "apiproxy.internal/shared/status"

// Nodes returns the nodes that should be running, the live ones first, and those that have left on purpose.
func Nodes(all []status.Node) (expected, left []status.Node) {
	var others []status.Node
	for _, n := range all {
		switch {
		case n.Left:
			left = append(left, n)
		case n.State == status.Live:
			expected = append(expected, n)
		default:
			others = append(others, n)
		}
	}
	return append(expected, others...), left
}

// ModeWords say a node's mode without the terms of the protocol.
var ModeWords = map[string]string{status.Leased: "connected", status.Holding: "disconnected", status.ClosedMode: "refusing"}
