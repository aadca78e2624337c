//go:build race

package clocktest

const raceDetector = true
