package check

import "math"

// maxOpenFiles stands for no limit, because Windows has none for sockets.
func maxOpenFiles() int { return math.MaxInt32 }
