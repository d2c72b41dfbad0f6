package ownership

import (
	"slices"
	"strings"
)

var (
	// pollWords are the words that mark a long poll in the name of a parameter, as in timeout=25
	// (Telegram, Matrix), wait=5m (Consul), watch=true (Kubernetes) or WaitTimeSeconds=20 (SQS).
	pollWords = []string{"timeout", "wait", "waittime", "maxwait", "poll", "polling", "longpoll", "longpolling", "watch"}
	// pollValues mark a long poll in any parameter, as in transport=polling (socket.io),
	// transport=longPolling (SignalR) or feed=longpoll (CouchDB).
	pollValues = []string{"polling", "longpoll", "longpolling"}
)

// asksToWait reports whether a parameter of url asks the site to respond only when it has news.
func asksToWait(url string) bool {
	_, query, _ := strings.Cut(url, "?")
	for parameter := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(parameter, "=")
		if namesWait(name) || isAnyOf(value, pollValues) {
			return true
		}
	}
	return false
}

// namesWait reports whether a word of name is in pollWords, and name is no ID such as poll_id.
func namesWait(name string) (found bool) {
	for name != "" {
		var word string
		if word, name = cutWord(name); strings.EqualFold(word, "id") {
			return false
		}
		found = found || isAnyOf(word, pollWords)
	}
	return found
}

// cutWord splits a name in snake case or camel case after its first word.
func cutWord(name string) (word, rest string) {
	for i := range len(name) {
		switch class := classOf(name[i]); {
		case class < smallLetter:
			return name[:i], name[i+1:]
		case class == capital && i > 0 && classOf(name[i-1]) == smallLetter:
			return name[:i], name[i:]
		}
	}
	return name, ""
}

func isAnyOf(word string, words []string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return len(w) == len(word) && strings.EqualFold(w, word) })
}
