package rules

// ResultOf describes the result of the rule with that name for a trace, or returns "" if there is no
// such rule.
func ResultOf(name string) string {
	for _, r := range allRows {
		if r.name == name {
			return describe(r.result)
		}
	}
	return ""
}

func describe(result any) string {
	switch r := result.(type) {
	case Action:
		return actionNames[r]
	case Answer:
		return answerNames[r]
	case Sanction:
		return sanctionNames[r]
	case Conclusion:
		if r.Verdict == Undecided {
			return causeNames[r.Cause]
		}
		return causeNames[r.Cause] + ", " + r.Verdict.String()
	case Ending:
		return "no further try"
	case Allowance:
		if r.ForFrequency || r.ForRepeats {
			return "extra tries are possible"
		}
		return "no extra tries"
	case Amendment:
		return r.Verdict.String()
	case Shortcut:
		return r.Verdict.String()
	case interface{ verdict() Verdict }:
		return r.verdict().String()
	}
	return ""
}

// verdict lets describe handle all results that embed a Ruling alike.
func (r Ruling) verdict() Verdict { return r.Verdict }

var (
	actionNames = [...]string{
		SendControl:         "SendControl",
		InsistOnControl:     "InsistOnControl",
		KeepInUse:           "KeepInUse",
		TryOtherExit:        "TryOtherExit",
		Pause:               "Pause",
		PauseWithoutControl: "PauseWithoutControl",
		BlameLogin:          "BlameLogin",
		BlameExit:           "BlameExit",
	}
	answerNames = [...]string{
		ExitWorks:        "ExitWorks",
		ExitRejected:     "ExitRejected",
		NoAnswer:         "NoAnswer",
		FileWorks:        "FileWorks",
		FrontPageWorks:   "FrontPageWorks",
		FrontPageRefused: "FrontPageRefused",
		MayBeCached:      "MayBeCached",
		GuestsAreLimited: "GuestsAreLimited",
		AskAsFetched:     "AskAsFetched",
		AskAgain:         "AskAgain",
		Obsolete:         "Obsolete",
		Separated:        "Separated",
	}
	sanctionNames = [...]string{
		NoBan:      "NoBan",
		BanExit:    "BanExit",
		BanAsTrial: "BanAsTrial",
		Quarantine: "Quarantine",
		PauseExit:  "PauseExit",
	}
	causeNames = [...]string{
		Unclear:         "Unclear",
		NotAsked:        "NotAsked",
		NotTheExit:      "NotTheExit",
		ExitByControl:   "ExitByControl",
		ExitBehindCache: "ExitBehindCache",
		ExitByRequests:  "ExitByRequests",
	}
)
