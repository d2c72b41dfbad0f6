// Package rules has the decisions about a rejected request, as ordered tables of named rules. It has
// no state. A table reads a view, which is a copy of what is known, and the first rule that matches
// decides. Packages blocks and exits build the views and apply the results.
//
// A rejection passes the tables in this order. A trace names each rule as Table/rule.
//
//	Intake        screen.go         Does the rejection count for the site at all?
//	Screen        screen.go         Is its cause known without a look at the exit?
//	Plan          plan.go           Send a control request, pause the exit, or keep it in use?
//	Escalate      escalate.go       Does the exit's history call for more than that?
//
// If no control request follows:
//
//	Provisional   provisional.go    Which verdict does the request get?
//
// Otherwise the request waits, with any others that the same exit has rejected meanwhile:
//
//	SkipControl   control.go        Is the control not worth sending after all?
//	Control       control.go        What does its response show? Is another one needed?
//	AfterControl  after_control.go  Is the exit the cause? Which verdict do the requests get?
//	Ban           ban.go            If the exit is the cause, is it banned?
//	HoldBack      ban.go            If it is not banned, is it paused, quarantined or dropped?
//	PerRequest    amend.go          Does one waiting request get another verdict?
//
// Either way:
//
//	Amend         amend.go          If the request is to blame, may it have met a limit?
//	LastTry       tries.go          Does the request get no further try?
//	ExtraTries    tries.go          Does it get more tries than its Site's maxTries?
//	WhileWaiting  waiting.go        Does it go on with another verdict, or without one?
//
// Package retry then decides from the Diagnosis (verdict.go) where and when the next try goes. If
// that try succeeds through another exit:
//
//	Recheck       escalate.go       Is an exit that was not cleared the cause after all?
//
// # Words
//
//   - A control request is the gateway's own request for a URL that is expected to work. It shows
//     whether the exit or the rejected URL is the cause. A check is a series of them through one exit.
//   - A suspected exit had its last try rejected, and still takes requests.
//   - An exit that rests takes a request only if no other can. This is for refused exits that no ban
//     would replace, such as the entries of a list.
//   - A paused exit takes no request until its pause ends, and then one test at a time.
//   - A quarantined exit was refused before it ever worked. It is left alone for a minute, or until the
//     site serves its group, because a new address might be refused too.
//   - A banned exit is in cooldown for the site, which can make its pool buy another.
//   - A guess is a verdict without a control request. Each request is allowed only a few.
//   - A doubt is a rejection that got a guess, and that its exit is not known to have caused.
//   - A test is a request or a control request that shows whether an exit must still be held back.
//   - A trial shows whether another address helps. It is a request through a blocked group, or the
//     replacement of one exit.
//
// # Signs and thresholds
//
// A [site.Sign] is the form of a rejection, and is defined in internal/crawl/site. Its Outcome is the
// kind, such as Refused, Limited or Failed. Its Name is the status, or the name of a Site's rule, a
// challenge or a failure. A row tests for one status like this:
//
//	When: func(v Rejection) bool { return v.Sign.Name == "503" },
//
// The shared thresholds are in package model (blocks/internal/model/thresholds.go). Beside them,
// [model.TraitsOf] says how signs differ. It gives 500 and 502 a LastingAfter of 0, so that
// Ban/sign-is-never-a-ban matches and they never lead to a ban. A lasting 503 can.
//
// # Changing a decision
//
// To change a decision, add a row above the one that decides now, and say why in its comment. If the
// row needs a value that its view lacks, add a field to the view and fill it in blocks/views.go.
// make bench-worlds BASE=HEAD then shows whose decisions the row has taken, by their true cause.
package rules
