package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// This file has the inputs of the state machine in exit.go.

// exitEvent is something that can change the phase of an exit.
type exitEvent struct {
	kind exitEventKind
	// sign is the kind of rejection. It is set for requestRejected and confirmed.
	sign site.Sign
	// retryAfter is the wait that a rejection has stated, or 0.
	retryAfter time.Duration
	// sent is when the client's request or the control request was sent.
	sent time.Time
	now  time.Time
	// action is the result of rules.Plan. It is set for requestRejected.
	action rules.Action
	// has identifies the expected texts that the page has. It is set for requestServed.
	has site.TextsID
	// check is the series of control requests through the exit. It is set for urlWorksElsewhere,
	// and for confirmed if the series began because a request got no response.
	check *Check
}

type exitEventKind uint8

const (
	// requestServed means that a client's request has got a normal response.
	requestServed exitEventKind = iota
	// requestRejected means that the site has rejected a client's request.
	requestRejected
	// cleared means that control requests have shown the exit to work.
	cleared
	// confirmed means that control requests have shown the exit to be the cause of its rejections.
	confirmed
	// unexplained means that control requests have not shown whether the exit has caused its rejections.
	unexplained
	// exonerated means that a URL, or the limit of one section or owner, has caused the exit's
	// rejections. The exit is in use again, as after cleared, but no rate is learned from those
	// rejections.
	exonerated
	// groupServed means that another exit of the group has been served.
	groupServed
	// newExitHelped means that a comparison has shown a new member to work where this exit was
	// rejected when it was last tested.
	newExitHelped
	// urlWorksElsewhere means that another exit has fetched the rejected URL, which a control
	// request can now fetch to test this exit.
	urlWorksElsewhere
	// tooManyLinks means that the site has refused more signed links in a row than are likely to be dead.
	tooManyLinks
)

// exitFacts is what a transition needs to know about the exit, its group and its site. The fields
// without a comment are as in rules.Culprit.
type exitFacts struct {
	hasWorked       bool
	rotating        bool
	flaky           bool
	isOnlySuspected bool
	// role says why the exit has a try under way although its group is blocked.
	role role

	groupHasWorked   bool
	groupServed      bool
	groupStopped     bool
	othersServed     bool
	awaitsComparison bool
	buysInVain       bool
	banOnlyHarms     bool
	// groupIsBlocked says that the site refuses the exit's whole group.
	groupIsBlocked bool
	// mayTry says that the exit's pool may now replace one member to see whether a new address helps.
	mayTry bool

	// lastingAfter is how long the exit must have been rejected before it can be banned. It is that
	// of model.Traits, but longer if the site is known to limit.
	lastingAfter time.Duration
	// reopened is when an outage last ended by itself, as in history.
	reopened time.Time

	// The remaining fields say which facts hold for this kind of rejection (facts.go).

	endsByItself   bool
	statesTrueEnds bool
	bansByAddress  bool
	ignoresAddress bool
	meansBadURL    bool
}
