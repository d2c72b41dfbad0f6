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
// To change a decision, add a row above the one that decides now, and say why in its comment. If the
// row needs a value that its view lacks, add a field to the view and fill it in blocks/views.go.
// make bench-worlds BASE=HEAD then shows whose decisions the row has taken, by their true cause.
package rules
