//go:build race

package tier

// Race says that the race detector is on. It makes code about ten times slower, so tests of scale
// use fewer objects.
const Race = true
