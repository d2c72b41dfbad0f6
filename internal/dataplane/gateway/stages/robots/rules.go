package robots

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// maxFile is how much of a file is read. RFC 9309 asks for at least 500 KiB.
	maxFile = 512 << 10
	// maxDelay is the longest Crawl-delay that is obeyed. The bound keeps the arithmetic of rates
	// in range.
	maxDelay = 365 * 24 * time.Hour
	// maxScanned bounds the bytes that the wildcards of a file may search for one URL. A URL that
	// needs more is disallowed.
	maxScanned = 8 << 20
	// filePath is the path of robots.txt, which may always be fetched.
	filePath = "/robots.txt"
)

// rules are what one robots.txt says to one crawler. The zero value allows everything.
type rules struct {
	// all has the rules, the most specific first. Among equally specific rules, those that allow
	// come first.
	all   []rule
	delay time.Duration
}

type rule struct {
	pattern string
	allows  bool
}

// audience says whether the lines of a group in robots.txt are for the named crawler, for every
// crawler, or both.
type audience struct {
	named     bool
	everybody bool
}

// parser reads a robots.txt file line by line.
type parser struct {
	agent string
	// group says for which crawlers the current Allow and Disallow lines are meant. Lines of other
	// kinds do not end a group.
	group audience
	// delayed says for which crawlers a Crawl-delay line is meant. Those are only the crawlers in
	// the User-agent lines just before it.
	delayed audience
	// sawRule says that an Allow or Disallow line has come since the last User-agent line.
	sawRule bool
	// sawOther says that a Crawl-delay line has come since the last User-agent line.
	sawOther bool

	// isNamed says that the file has a group that names the agent, so that the groups for every
	// crawler do not count.
	isNamed   bool
	named     rules
	everybody rules
}

// parse reads the rules of file for the crawler with that product token, as RFC 9309 says. It skips
// what it does not understand.
func parse(file, agent string) rules {
	for _, mark := range []byte("\xef\xbb\xbf") { // Some editors leave only a part of the byte order mark.
		rest, found := strings.CutPrefix(file, string([]byte{mark}))
		if !found {
			break
		}
		file = rest
	}

	p := parser{agent: agent}
	for line := range strings.FieldsFuncSeq(file, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line, _, _ = strings.Cut(line, "#")
		if key, value, found := strings.Cut(line, ":"); found {
			p.take(strings.ToLower(strings.Trim(key, " \t")), strings.Trim(value, " \t"))
		}
	}

	result := p.everybody
	if p.isNamed {
		result = p.named
	}
	slices.SortStableFunc(result.all, func(a, b rule) int { return cmp.Compare(b.precedence(), a.precedence()) })
	result.all = slices.Clone(slices.Compact(result.all))
	return result
}

func (r rule) precedence() int {
	if r.allows {
		return 2*len(r.pattern) + 1
	}
	return 2 * len(r.pattern)
}

func (p *parser) take(key, value string) {
	switch key {
	case "user-agent":
		p.takeName(value)
	case "allow", "disallow":
		p.sawRule = true
		if value != "" && p.group != (audience{}) {
			r := rule{pattern: patternOf(value), allows: key == "allow"}
			p.add(p.group, func(to *rules) { to.all = append(to.all, r) })
		}
	case "crawl-delay":
		p.sawOther = true
		if seconds, _ := strconv.ParseFloat(value, 64); seconds > 0 {
			// ParseFloat returns infinity for a number that is out of range.
			delay := time.Duration(min(seconds, maxDelay.Seconds()) * float64(time.Second))
			p.add(p.delayed, func(to *rules) { to.delay = max(to.delay, delay) })
		}
	}
}

func (p *parser) takeName(value string) {
	if p.sawRule {
		p.group = audience{}
	}
	if p.sawRule || p.sawOther {
		p.delayed = audience{}
	}
	p.sawRule = false
	p.sawOther = false

	token := value
	if end := strings.IndexAny(value, "/ \t;,("); end >= 0 {
		token = value[:end]
	}

	named := strings.EqualFold(token, p.agent)
	p.isNamed = p.isNamed || named
	for _, a := range [...]*audience{&p.group, &p.delayed} {
		a.named = a.named || named
		a.everybody = a.everybody || token == "*"
	}
}

func (p *parser) add(to audience, change func(*rules)) {
	if to.named {
		change(&p.named)
	}
	if to.everybody {
		change(&p.everybody)
	}
}

// patternOf normalizes the path pattern of a rule, so that * and a final $ are its only special
// characters. The result is a copy, so it does not keep the file in memory.
func patternOf(value string) string {
	text, anchored := strings.CutSuffix(value, "$")
	parts := strings.Split(text, "*")
	for i := range parts {
		parts[i] = normalize(parts[i])
	}

	if anchored {
		return strings.Join(parts, "*") + "$"
	}
	return strings.Join(parts, "*")
}

// normalize gives equivalent paths one spelling (RFC 9309, section 2.2.2).
func normalize(text string) string {
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		c, escaped := text[i], false
		if c == '%' && i+2 < len(text) {
			if decoded, err := strconv.ParseUint(text[i+1:i+3], 16, 8); err == nil {
				c = byte(decoded)
				escaped = true
				i += 2
			}
		}

		unreserved := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' ||
			c >= '0' && c <= '9' || strings.IndexByte("-._~", c) >= 0
		if unreserved || !escaped && strings.IndexByte(":/?#[]@!&'()+,;=", c) >= 0 {
			out.WriteByte(c)
		} else {
			fmt.Fprintf(&out, "%%%02X", c)
		}
	}
	return out.String()
}

// withoutDots resolves the segments . and .. in the path of target, as its server would.
func withoutDots(target string) string {
	path, _, _ := strings.Cut(target, "?")
	if !strings.Contains(path, "/.") {
		return target
	}

	var kept []string
	segments := strings.Split(path, "/")[1:]
	for i, segment := range segments {
		if segment == ".." {
			kept = kept[:max(len(kept)-1, 0)]
		}
		if segment != "." && segment != ".." {
			kept = append(kept, segment)
		} else if i == len(segments)-1 {
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/") + target[len(path):]
}

// allows reports whether a path with its query may be fetched.
func (r *rules) allows(target string) bool {
	if len(r.all) == 0 || target == filePath {
		return true
	}

	target = withoutDots(normalize(target))
	scanned := 0
	for _, candidate := range r.all {
		pattern, anchored := strings.CutSuffix(candidate.pattern, "$")
		literal, pattern, hasWildcard := strings.Cut(pattern, "*")
		rest, matches := strings.CutPrefix(target, literal)
		switch {
		case !matches:
		case !hasWildcard:
			matches = !anchored || rest == ""
		case scanned > maxScanned:
			return false
		default:
			scanned += len(rest) + len(pattern)
			matches = matchesAfterWildcard(pattern, rest, anchored)
		}

		if matches {
			return candidate.allows
		}
	}
	return true
}

// matchesAfterWildcard reports whether text matches pattern, which is the rest of a rule after its
// first *. It takes the first occurrence of each literal part, which never requires backtracking.
func matchesAfterWildcard(pattern, text string, anchored bool) bool {
	for {
		part, later, more := strings.Cut(pattern, "*")
		if !more && anchored {
			return strings.HasSuffix(text, part)
		}

		_, after, found := strings.Cut(text, part)
		if !found || !more {
			return found
		}
		pattern = later
		text = after
	}
}

// size estimates the bytes of r.
func (r *rules) size() (n int) {
	const perRule = 32
	for _, each := range r.all {
		n += perRule + len(each.pattern)
	}
	return n
}
