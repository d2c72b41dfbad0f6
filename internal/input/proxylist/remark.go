package proxylist

import (
	"regexp"
	"strings"
	"unicode"
)

// Lists describe their proxies in further fields, which a line without a header cannot tell from
// credentials by position. This file recognizes them by content. It only ever rejects a line, and a
// Format that names the line's shape turns it off.

var (
	// remarkPattern matches a protocol, a level of anonymity, a kind of network, a state, a measurement,
	// a date, an IPv4 address, a link, and a country code with optional flags such as US-H-S.
	remarkPattern = regexp.MustCompile(`^(?:(?i:https?|socks(?:4a?|5h?)?|ssl|elite(?: proxy)?|(?:high )?anonymous|transparent|hia|anm|noa|` +
		`residential|datacenter|mobile|isp|unknown|alive|online|true|false|yes|\d+(?:[.,]\d+)? ?(?:ms|%)|\d+\.\d+s|https?://.*)|` +
		`\d{4}-\d\d-\d\d(?:[T ].*)?|\d\d?[./]\d\d?[./]\d{4}|\d{1,3}(?:\.\d{1,3}){3}|[A-Z]{2}(?:-[A-Z]!?)*)$`)
	// properName matches text such as "Berlin" and "New York".
	properName = regexp.MustCompile(`^\p{Lu}\p{Ll}+(?:[ -]\pL+)*$`)
	// bracedRemark matches the note that browser profile managers append to a line. A password that
	// is all in braces is a GUID.
	bracedRemark = regexp.MustCompile(`.\{[^{}]+\}$`)
	smallNumber  = regexp.MustCompile(`^\d{1,4}(?:[.,]\d+)?$`)
)

// isRemark says whether a field describes a proxy, and is unlikely to be a user name or a password.
func isRemark(text string) bool {
	text = strings.Trim(text, "[]()")
	if text == "" {
		return false
	}
	// In lower case, many names and three-letter codes are ordinary user names, such as jordan and ben.
	isCountry := unicode.IsUpper(rune(text[0])) &&
		(len(text) != 3 || text == strings.ToUpper(text)) && CountryCode(text) != ""
	return isCountry || remarkPattern.MatchString(text)
}

// isMark recognizes a cell such as "+" or a flag emoji.
func isMark(text string) bool {
	return text != "" &&
		!strings.ContainsFunc(text, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }) &&
		(len(text) <= 2 || !isASCII(text))
}

// describesProxy says whether the two fields that stand in the place of a login are more likely
// something else. Cells are more often that than fields between colons, so one remark is enough there.
func describesProxy(username, password string, cells bool) bool {
	if !cells {
		return isRemark(username) && (isRemark(password) || properName.MatchString(password)) ||
			properName.MatchString(username) && isRemark(password)
	}

	isLowerCasePlace := (isCountryCode(username) || len(username) > 3 && CountryCode(username) != "") &&
		!strings.ContainsFunc(password, unicode.IsDigit)
	return isRemark(username) || isRemark(password) || isMark(username) || isMark(password) || isLowerCasePlace ||
		properName.MatchString(username) && properName.MatchString(password) ||
		smallNumber.MatchString(username) && smallNumber.MatchString(password)
}

// hasFurtherField says whether a password has swallowed a field that follows it.
func hasFurtherField(password string) bool {
	const separators = ":,;|"
	start := strings.IndexAny(password, separators)
	if start < 1 {
		return false
	}
	if strings.Contains(password, "http://") || strings.Contains(password, "https://") {
		return true
	}

	for part := range strings.FieldsFuncSeq(password[start:], func(r rune) bool {
		return strings.ContainsRune(separators, r)
	}) {
		if isRemark(part) {
			return true
		}
	}

	// Two lower-case letters are often a code by chance, as in pa:ss, so they count only after a
	// password of some length.
	const minPasswordBytes = 5
	return start >= minPasswordBytes && password[start] == ':' && isCountryCode(password[start+1:])
}

// checkRemarks returns an error if the credentials of the only reading seem to be, or to include,
// other fields.
func (r *readings) checkRemarks() error {
	e := r.entry
	switch {
	case r.shape == UserAtHost || e.Username == "":
		return nil
	case describesProxy(e.Username, e.Password, r.cells):
		return ambiguousf("the fields beside the address look like a country or a remark, not like a login; "+
			"name the fields with --columns, or pass --format %s if they are the user name and the password", r.shape)
	case r.cells:
		return nil
	case bracedRemark.MatchString(e.Password):
		return ambiguousf("a remark in braces seems to follow the password; remove it, or pass --format %s if it belongs to the password", r.shape)
	case hasFurtherField(e.Password):
		return ambiguousf("another field, such as a country or a link, seems to follow the password; "+
			"name the fields with --columns, or pass --format %s if it belongs to the password", r.shape)
	}
	return nil
}
