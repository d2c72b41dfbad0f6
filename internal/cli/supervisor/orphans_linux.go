package supervisor

import "time"

const (
	// startTime is how long an orphan may take to become a crawler. A script that ends with "crawler &"
	// is gone before that has loaded its modules.
	startTime = 10 * time.Second
	// daemonStartTime replaces startTime for an orphan with a session of its own. That is usually meant
	// to stay, as the master of ssh's ControlPersist is, and should not hold up each run.
	daemonStartTime = 2 * time.Second
	// passedOnTime is how long after a stop a crawler gets no signal if its parent may have passed that
	// on, as a script with a trap does. The system does not tell, and a second signal makes Scrapy drop
	// its output. It is shorter than the ten seconds after which Docker kills.
	passedOnTime = 5 * time.Second
)

// orphan is a process that the supervisor has adopted, after the command has ended.
type orphan struct {
	// isCrawler also holds if one of its descendants is a crawler.
	isCrawler bool
	age       time.Duration
	isDaemon  bool
	// wasSignaled says that it has been told to stop.
	wasSignaled bool
	// hadHandlingParent says that its parent had a handler for the signal that has stopped the run.
	hadHandlingParent bool
}

// treatment is what the supervisor does about an orphan.
type treatment int

const (
	leaveAlone treatment = iota
	await
	signalAndAwait
)

// treat decides about an orphan. sinceStop counts only if isStopping.
func treat(o orphan, isStopping bool, sinceStop time.Duration) treatment {
	switch {
	case !o.isCrawler && o.isDaemon && o.age >= daemonStartTime, !o.isCrawler && o.age >= startTime:
		return leaveAlone
	// A tee or a database must outlast the crawler that writes to it.
	case !o.isCrawler, !isStopping, o.wasSignaled:
		return await
	case o.hadHandlingParent && sinceStop < passedOnTime:
		return await
	}
	return signalAndAwait
}
