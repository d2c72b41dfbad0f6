package ownership

import (
	"math/bits"
	"path"
	"slices"
	"strings"
)

// urlTraits are the properties of a request that can be read from its path and query.
type urlTraits struct {
	isFrontPage    bool
	hasQuery       bool
	hasCredentials bool
	isRandom       bool
	isPoll         bool
	signature      signature
}

func traitsOfURL(url string) urlTraits {
	t := urlTraits{
		isFrontPage: url == "/", hasQuery: strings.Contains(url, "?"), isPoll: asksToWait(url),
		hasCredentials: hasCredentialParameter(url), isRandom: hasRandomPart(url), signature: signatureOf(url),
	}

	// Hosts of files sign their links in many ways. But a random name alone is usually a hash of the content.
	mayHaveToken := t.isRandom && (t.hasQuery || hasRandomPart(path.Dir(url)))
	if (t.hasCredentials || mayHaveToken) && namesFile(url) {
		t.signature.isFound = true
	}
	return t
}

// mayBeUsedUp reports whether fetching the URL may use it up, because it is probably signed or
// names a cursor. Repeating an old poll can end the client's current one.
func (t urlTraits) mayBeUsedUp() bool {
	mayNameCursor := t.isRandom && t.hasQuery
	return t.hasCredentials || t.signature.isFound || t.isPoll || mayNameCursor
}

// hasCredentialParameter reports whether a parameter of url is named like a credential. It also
// looks after semicolons, where Java's servers put their session ID.
func hasCredentialParameter(url string) bool {
	const separators = "?&;"
	for i := strings.IndexAny(url, separators); i >= 0; i = strings.IndexAny(url, separators) {
		url = url[i+1:]
		end := strings.IndexAny(url, separators+"=")
		if end >= 0 && url[end] == '=' && namesCredentials(url[:end]) {
			return true
		}
	}
	return false
}

const (
	// randomLength is how many characters of a URL in a row are examined to decide whether they are
	// random.
	randomLength = 16
	// leastChanges is how many changes between digits, small letters and capitals make randomLength
	// characters of a URL count as random. A random token has about seven, and words have next to none.
	leastChanges = 4
	// hashLength is how many hexadecimal digits in a row count as random, however few changes they have.
	hashLength = 24
)

type characterClass uint8

const (
	separator characterClass = iota
	hyphen
	digit
	smallLetter
	capital
)

func classOf(c byte) characterClass {
	switch {
	case c >= '0' && c <= '9':
		return digit
	case c >= 'a' && c <= 'z':
		return smallLetter
	case c >= 'A' && c <= 'Z':
		return capital
	case c == '-', c == '_':
		return hyphen
	}
	return separator
}

// hasRandomPart reports whether url has a UUID, a hash, or 16 or more random characters.
func hasRandomPart(url string) bool {
	// changes has a bit for each of the last randomLength characters, which is set if the character
	// counts as a change between digits, small letters and capitals.
	var changes uint16
	length, hexadecimal, previous := 0, 0, separator
	for i := range len(url) {
		class := classOf(url[i])
		changes <<= 1
		length++
		beginsWord := previous == capital && class == smallLetter
		switch {
		case class == separator:
			changes = 0
			length = 0
		case class == hyphen && i >= uuidHyphens[0] && beginsWithUUID(url[i-uuidHyphens[0]:]):
			return true
		case class >= digit && previous >= digit && class != previous && !beginsWord:
			changes |= 1
		}

		if hexadecimal++; class != digit && (url[i]|0x20 < 'a' || url[i]|0x20 > 'f') {
			hexadecimal = 0
		}
		if hexadecimal >= hashLength || length >= randomLength && bits.OnesCount16(changes) >= leastChanges {
			return true
		}
		previous = class
	}
	return false
}

const uuidLength = 36

// uuidHyphens has the positions of the hyphens in a UUID.
var uuidHyphens = []int{8, 13, 18, 23}

func beginsWithUUID(text string) bool {
	if len(text) < uuidLength {
		return false
	}

	for i := range uuidLength {
		allowed := "0123456789abcdefABCDEF"
		if slices.Contains(uuidHyphens, i) {
			allowed = "-"
		}
		if strings.IndexByte(allowed, text[i]) < 0 {
			return false
		}
	}
	return true
}
