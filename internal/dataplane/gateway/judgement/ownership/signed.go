package ownership

import (
	"path"
	"strconv"
	"strings"
	"time"
)

// Link says whether a URL has credentials of its own, which can lapse while its site serves other URLs.
// A key that all requests of a crawl share does not count, and neither does the ID of a page.
type Link uint8

// The values of Link.
const (
	Unsigned Link = iota
	// Signed is for a URL that may have a signature or a token.
	Signed
	// Lasting is for a URL that is unlikely to have lapsed. It states an end that has not come yet.
	Lasting
	// Expired is for a URL that states its own end, which has passed.
	Expired
)

var (
	signatureWords = []string{"sig", "sign", "signature", "hmac"}
	// keyWords end the names of parameters whose random value is the same each time that a page is
	// fetched.
	keyWords = []string{"id", "ids", "uuid", "guid", "key", "apikey", "secret", "token", "session", "auth"}
	// pageExtensions are those of URLs that are no files.
	pageExtensions = []string{"", ".html", ".htm", ".php", ".asp", ".aspx", ".jsp", ".json", ".xml"}

	// These name the end of a link as a Unix time. Discord's ex and Meta's oe are hexadecimal.
	decimalEnds     = []string{"e", "exp", "expire", "expires", "expiry", "expiration", "deadline", "validto", "x-expires"}
	hexadecimalEnds = []string{"ex", "oe"}
)

// signature is what the parameters of a URL say about a signature.
type signature struct {
	isFound bool
	// ends is when the signature lapses, or zero if the URL does not say.
	ends time.Time
}

func (s signature) linkAt(now time.Time) Link {
	switch {
	case !s.ends.IsZero() && s.ends.Before(now):
		return Expired
	case !s.ends.IsZero():
		return Lasting
	case s.isFound:
		return Signed
	}
	return Unsigned
}

// signatureOf reads the parameters of url. They can also be in the path, or in the value of another
// parameter, as in Akamai's hdnts=exp=1700000000~hmac=3f9a. A time that cannot be parsed states no end,
// because sites also use these names for other things.
func signatureOf(url string) (s signature) {
	var issued time.Time
	var lifetime time.Duration
	for rest := url; ; {
		before, after, isParameter := strings.Cut(rest, "=")
		if !isParameter {
			break
		}
		name, value := before[strings.LastIndexAny(before, "?&;~/,")+1:], after
		if end := strings.IndexAny(after, "&;~/,="); end >= 0 {
			value = after[:end]
		}
		rest = after

		switch {
		case isAnyOf(name, []string{"X-Amz-Date", "X-Goog-Date"}):
			issued, _ = time.Parse("20060102T150405Z", value)
		case isAnyOf(name, []string{"X-Amz-Expires", "X-Goog-Expires"}):
			seconds, _ := strconv.ParseUint(value, 10, 31)
			lifetime = time.Duration(seconds) * time.Second
		case s.ends.IsZero():
			s.ends = endIn(name, value)
		}
		s.isFound = s.isFound || isSignature(name, value)
	}

	if !issued.IsZero() && lifetime > 0 {
		s.ends = issued.Add(lifetime)
	}
	s.isFound = s.isFound || !s.ends.IsZero()
	return s
}

func isSignature(name, value string) bool {
	var last string
	for rest := name; rest != ""; {
		last, rest = cutWord(rest)
	}
	return isAnyOf(last, signatureWords) ||
		len(value) >= randomLength && !isAnyOf(last, keyWords) && !beginsWithUUID(value) && hasRandomPart(value)
}

// endIn returns the end of a link that a parameter states, or zero.
func endIn(name, value string) (end time.Time) {
	// Numbers outside of these years, 2014 to 2065, are probably no times.
	const earliest, latest = 1_400_000_000, 3_000_000_000
	var seconds int64
	switch {
	case name == "se": // Azure
		end, _ = time.Parse(time.RFC3339, strings.ReplaceAll(value, "%3A", ":"))
	case isAnyOf(name, hexadecimalEnds):
		seconds, _ = strconv.ParseInt(value, 16, 64)
	case isAnyOf(name, decimalEnds):
		if seconds, _ = strconv.ParseInt(value, 10, 64); seconds > latest {
			seconds /= 1000
		}
	}

	if seconds >= earliest && seconds <= latest {
		return time.Unix(seconds, 0)
	}
	return end
}

// namesFile reports whether url ends in an extension such as .jpg or .mp4.
func namesFile(url string) bool {
	const longest = len(".woff2")
	name, _, _ := strings.Cut(url, "?")
	extension := path.Ext(name)
	return len(extension) <= longest && !isAnyOf(extension, pageExtensions)
}
