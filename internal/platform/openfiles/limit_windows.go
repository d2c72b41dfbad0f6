package openfiles

import "math"

// Limit stands for no limit, because Windows has none for sockets.
func Limit() int { return math.MaxInt32 }
