package operator

// checkOutput searches the logs, statuses, Events and spans for secrets. It also checks that the
// scenario has exercised the paths on which they could leak.
func (x *secretsWorld) checkOutput(leader, standby *operatorProcess) {
	t := x.T
	x.s.absent(t, "the leader's log", leader.log.String())
	x.s.absent(t, "the standby's log", standby.log.String())
	x.s.absent(t, "a status or an Event", x.recorder.all())
	for _, payload := range x.spans.Payloads() {
		x.s.absent(t, "an export of spans", string(payload))
	}

	// These secrets must have reached the servers that they are meant for, which echo them.
	for _, place := range []string{
		"a user", "a password", "a cloud-init", "the access token of operator", "the token of a kubeconfig",
		"the user of an image", "the password of an image", "the signature of an image", "a probe's URL", "a judge's URL",
	} {
		if !x.s.seen[place] {
			t.Errorf("nobody has got %s", place)
		}
	}

	for _, reason := range []string{"Created", "Ready", "NotReady", "PermanentError", "ProviderUnavailable", "SharedCauseSuspected", "ProxyAuthFailed", "ConfigurationRefused", "OrphanBreakerOpen", "Draining"} {
		if !x.recorder.has(reason) {
			t.Errorf("no Event and no condition with reason %s was seen", reason)
		}
	}
	x.checkLogLevels(leader, standby)
}

// checkLogLevels checks that the leader has logged at the verbosities 0, 1, 2 and 5, and that only
// the traced leader has logged trace IDs.
func (x *secretsWorld) checkLogLevels(leader, standby *operatorProcess) {
	t := x.T
	lines, _ := leader.lines()
	verbosities, traced := map[int]int{}, 0
	for _, l := range lines {
		verbosities[l.Verbosity]++
		if l.Values["traceID"] != nil && l.Values["spanID"] != nil {
			traced++
		}
	}

	for _, v := range []int{0, 1, 2, 5} {
		if verbosities[v] == 0 {
			t.Errorf("no line of V(%d) among %v", v, verbosities)
		}
	}
	if traced == 0 {
		t.Error("no line has a trace")
	}

	lines, _ = standby.lines()
	for _, l := range lines {
		if l.Values["traceID"] != nil || l.Values["spanID"] != nil {
			t.Errorf("without traces there is %+v", l)
		}
	}
}
