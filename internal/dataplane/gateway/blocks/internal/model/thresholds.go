package model

import "time"

// The times that more than one package needs.
const (
	// ShortestPause is the first pause, and so the least time for which a site can be seen closed.
	ShortestPause = 250 * time.Millisecond
	// QuietPause outlasts a block of ten seconds, which some servers extend with each request.
	QuietPause = 11 * time.Second
	// LongestPause bounds the pauses that the gateway chooses, so that it notices a recovery soon.
	LongestPause = 5 * time.Minute
	// LongEnd is a stated end that is worth a control request, because a single URL that always gets
	// it would keep every exit paused.
	LongEnd = 10 * time.Second
	// LongestEnd bounds the pauses that a site asks for. A daily quota needs all of it.
	LongestEnd = 24 * time.Hour
)

// The counts that more than one package needs.
const (
	// RejectionsToBan is how many rejections in a row, a control among them, a ban without waiting
	// needs. Two can be random.
	RejectionsToBan = 3
	// Several is how many rejections are more than chance.
	Several = 3
	// A limit is suspected if so many of the RecentTries were rejected although their URLs work.
	// A pace.Comparison then finds out whether they are chance.
	FrequentAtSite, FrequentAtExit = 8, 6
	// RecentTries is how many tries the counts of recent rejections cover.
	RecentTries = 20
)
