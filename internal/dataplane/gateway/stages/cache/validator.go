package cache

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// maxTag bounds the length of an ETag that is sent back to the site, because servers reject a
// request with a long field.
const maxTag = 256

// validator has the ETag and the Last-Modified of a response. A field that is missing or unusable
// is empty.
type validator struct {
	tag      string
	modified string
}

// conditions say which parts of a validator are sent to the site. Each value sends less than the
// values before it.
type conditions uint8

const (
	tagAndDate conditions = iota
	// onlyDate revalidates with the date alone. It is for a site that does not recognize its own ETag.
	onlyDate
	// noConditions sends neither the ETag nor the date. It is for a response that has neither, and
	// for a site whose 304 does not match an unchanged file.
	noConditions
)

func validatorOf(resp *message.Head) (v validator) {
	// An ETag with a list or a star is not used, because it would also match other versions of the
	// file.
	if tag := joinedValues(resp, "ETag"); len(tag) <= maxTag && tag != "*" && !strings.Contains(tag, ",") {
		v.tag = tag
	}
	if _, isValid := timeOf(resp, "Last-Modified"); isValid {
		v.modified = joinedValues(resp, "Last-Modified")
	}
	return v
}

// firstConditions returns which parts of v, the ETag or the date, are sent to the site when a
// response is revalidated for the first time.
func (v validator) firstConditions() conditions {
	switch {
	case v == validator{}:
		return noConditions
	case withoutEncoding(v.tag) != v.tag:
		// An ETag with an encoding suffix is treated as if the site had ignored it, because finding
		// out whether Apache recognizes it would cost a whole body.
		return v.afterIgnored()
	}
	return tagAndDate
}

// afterIgnored returns which parts of v are still sent to a site that has responded with a whole
// file although its ETag matched.
func (v validator) afterIgnored() conditions {
	if v.modified == "" {
		return tagAndDate
	}
	return onlyDate
}

// withoutEncoding removes the suffix that Apache's mod_deflate or mod_brotli adds to the ETag of a 200.
func withoutEncoding(tag string) string {
	for _, suffix := range []string{`-gzip"`, `-br"`} {
		if rest, has := strings.CutSuffix(tag, suffix); has {
			return rest + `"`
		}
	}
	return tag
}

// matches reports whether a 304 response refers to the stored response whose validator is v. A 304
// need not repeat the validator that was sent. The comparison of ETags is weak, because nginx marks
// the ETag of a compressed 200 as weak, but not the ETag of its 304.
func (v validator) matches(notModified *message.Head) bool {
	stored := strings.TrimPrefix(v.tag, "W/")
	tag, modified := strings.TrimPrefix(joinedValues(notModified, "ETag"), "W/"),
		joinedValues(notModified, "Last-Modified")
	switch {
	case tag != "" && stored != "":
		return tag == stored || tag == withoutEncoding(stored)
	case modified != "" && v.modified != "":
		return modified == v.modified
	}
	return tag == "" && modified == ""
}

// addTo returns a copy of req with the conditional header fields that c allows. It leaves out the
// request's no-cache, to which Express responds with the whole file.
func (v validator) addTo(req *message.Request, c conditions) *message.Request {
	var added []message.Field
	if v.tag != "" && c == tagAndDate {
		added = append(added, message.Field{Name: "If-None-Match", Value: v.tag})
	}
	if v.modified != "" {
		added = append(added, message.Field{Name: "If-Modified-Since", Value: v.modified})
	}

	fields := slices.DeleteFunc(slices.Clone(req.Fields), func(f message.Field) bool {
		return f.Is("Cache-Control") || f.Is("Pragma")
	})
	position := len(fields)
	if position > 0 && fields[position-1].Is("Priority") {
		// Browsers send their own conditional fields before Priority.
		position--
	}

	conditional := *req
	conditional.Fields = slices.Insert(fields, position, added...)
	return &conditional
}
