package model

import "time"

// The times that more than one package needs.
const (
	// ShortestPause is the first pause, and so the least time for which a site can be seen closed.
	ShortestPause = 250 * time.Millisecond
	// QuietPause is a pause that outlasts a block of ten seconds, which some servers extend with
	// each request.
	QuietPause = 11 * time.Second
	// LongestPause bounds the pauses that the gateway chooses, so that it notices a recovery soon.
	LongestPause = 5 * time.Minute
	// LongEnd is the shortest Retry-After that is worth a control request, to see whether the exit
	// or the URL has caused it. A single URL that always gets such a long wait would keep every
	// exit paused.
	LongEnd = 10 * time.Second
	// LongestEnd bounds the pauses that a site asks for. A daily quota needs all of it.
	LongestEnd = 24 * time.Hour
	// TestTime is how long other requests wait for the request that tests whether a paused exit or
	// login works again.
	TestTime = time.Second
	// OutageTime is how long a site must go without a normal response, while exits are paused, to
	// have had an outage.
	OutageTime = 3 * time.Second
	// FactLifetime is how long most of the facts about a site hold after they were last seen.
	FactLifetime = 10 * time.Minute
)

// The counts that more than one package needs.
const (
	// RejectionsToBan is how many rejections in a row, a control request among them, a ban without
	// waiting needs. Two can be random.
	RejectionsToBan = 3
	// URLsWithoutControl is how many different refused URLs in a row show that the exit is the
	// cause of the refusals, if no control request can test it. A crawl can easily meet a few
	// forbidden URLs in a row.
	URLsWithoutControl = 10
	// MostMissingInARow is how many refused files in a row may be missing. A longer run may be a ban,
	// or a limit behind a cache.
	MostMissingInARow = 20
	// Several is how many rejections are more than chance.
	Several = 3
	// RecentTries is how many tries the counts of recent rejections cover.
	RecentTries = 20
	// FrequentAtSite is how many of a site's RecentTries must be rejected, although their URLs work,
	// for a limit to be suspected. A pace.Comparison then finds out whether they are chance.
	FrequentAtSite = 8
	// FrequentAtExit is how many of one exit's RecentTries must be rejected, although their URLs
	// work, for a limit to be suspected.
	FrequentAtExit = 6
)

// EntryBytes is about the size of one entry in a map, for the estimates that bound the memory.
const EntryBytes = 256
