package rules

// Wait is the input of the table WhileWaiting. It describes a request that is waiting for its verdict.
type Wait struct {
	// IsOver says that the request's deadline has passed, or that its client has left.
	IsOver bool
	// ExitWasReplaced says that the proxy has changed since the try was sent.
	ExitWasReplaced bool
	// RefusedBesideOthers says that the try was refused while others used the same exit, and before
	// the site had served its group.
	RefusedBesideOthers bool
	// GroupHasWorked says that the site has served the group by now.
	GroupHasWorked bool
	// OthersAreUnderWay says that some of the tries that used the same exit at the same time have
	// not ended, and are worth waiting for.
	OthersAreUnderWay bool

	// The last two fields cost a search through other exits, so each is set only for the verdict
	// that needs it.

	// EarlierExitWasCause says that the verdict is Unknown, that the crawl has no URL for control
	// requests, and that an exit which the request has left was paused or banned since.
	EarlierExitWasCause bool
	// OtherExitIsFree says that the verdict is Undecided, that the control request is late or
	// queued behind a rate, and that another exit could take the request.
	OtherExitIsFree bool
}

// Basis says what a verdict rests on.
type Basis uint8

// The kinds of evidence on which the verdict for a waiting request can rest.
const (
	// OwnRejection means that the verdict rests on the rejected try itself.
	OwnRejection Basis = iota
	// ConcurrentPage means that the refused try overlapped with others through the same exit, and that
	// the site has since served the exit's group, though not necessarily this exit. That suggests a
	// limit on connections, so the request gets a free retry. The rule itself pauses no exit.
	ConcurrentPage
	// EarlierExit is for an exit that the request has left, and that has turned out to have caused
	// its rejection.
	EarlierExit
	// IdleExit means that the control request is late or queued behind a rate limit, and that
	// another exit could take the request.
	IdleExit
)

// Shortcut is the result of the table WhileWaiting: the verdict that a waiting request gets in
// place of the usual one. With Undecided, the request keeps waiting if it can.
type Shortcut struct {
	Verdict Verdict
	Basis   Basis
}

// WhileWaiting is asked each time that a request looks for its verdict. It changes only what this
// request is told, and nothing about the exit. If no rule matches, the request gets the verdict
// of the other tables as soon as there is one.
var WhileWaiting = newTable("WhileWaiting", []Rule[Wait, Shortcut]{
	{
		// The request can wait no longer, so the client gets the site's response.
		Name: "wait-is-over",
		When: func(v Wait) bool { return v.IsOver },
		Then: Shortcut{Verdict: Undecided},
	},
	{
		// The proxy has changed, or is taken to rotate its address from now on, so no control request
		// can test the old exit any more.
		Name: "exit-was-replaced",
		When: func(v Wait) bool { return v.ExitWasReplaced },
		Then: Shortcut{Verdict: ExitRefused},
	},
	{
		// The try was refused while others used the same exit, and the site has served the exit's
		// group since. It probably limits connections.
		Name: "concurrent-try-was-served",
		When: func(v Wait) bool { return v.RefusedBesideOthers && v.GroupHasWorked },
		Then: Shortcut{Verdict: Paused, Basis: ConcurrentPage},
	},
	{
		// The refusals of a limit on connections arrive sooner than the pages.
		Name: "concurrent-try-is-under-way",
		When: func(v Wait) bool { return v.OthersAreUnderWay },
		Then: Shortcut{Verdict: Undecided},
	},
	{
		// Without control requests, a request could use up its tries before other requests have
		// shown that its exits have caused its rejections.
		Name: "earlier-exit-was-cause",
		When: func(v Wait) bool { return v.EarlierExitWasCause },
		Then: Shortcut{Verdict: Paused, Basis: EarlierExit},
	},
	{
		// The control request that tests a silent or paced exit can take minutes, and another exit is
		// free.
		Name: "control-is-late",
		When: func(v Wait) bool { return v.OtherExitIsFree },
		Then: Shortcut{Verdict: Paused, Basis: IdleExit},
	},
})
