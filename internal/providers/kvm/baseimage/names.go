package baseimage

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ready is the suffix that turns the name of a data volume into the name of its marker volume.
const ready = ".ready"

// names builds and parses the names of base image volumes.
type names struct {
	prefix string
	// data matches exactly the name of a data volume. any finds the name of a data or marker volume
	// inside a longer text.
	data, any *regexp.Regexp
}

func newNames(prefix string) names {
	const rest = `([0-9a-f]{64})\.([0-9]{12})\.[0-9a-f]{8}\.(qcow2|raw)`
	p := regexp.QuoteMeta(prefix)
	return names{
		prefix, regexp.MustCompile("^" + p + rest + "$"),
		regexp.MustCompile(p + rest + "(" + regexp.QuoteMeta(ready) + ")?"),
	}
}

// new returns a name for a data volume that no volume in taken has.
func (n names) new(t target, start time.Time, taken []Volume) string {
	for {
		var random [4]byte
		_, _ = rand.Read(random[:]) // crypto/rand.Read never fails
		name := fmt.Sprintf("%s%s.%012d.%s.%s", n.prefix, t.sum, start.Unix(), hex.EncodeToString(random[:]), t.format)
		if !slices.ContainsFunc(taken, func(v Volume) bool { return v.Name == name }) {
			return name
		}
	}
}

// read parses the name of a data volume into its checksum and format and the start time of its
// download. It returns false for any other name.
func (n names) read(name string) (target, time.Time, bool) {
	m := n.data.FindStringSubmatch(name)
	if m == nil {
		return target{}, time.Time{}, false
	}
	seconds, err := strconv.ParseInt(m[2], 10, 64)
	return target{m[1], m[3]}, time.Unix(seconds, 0), err == nil
}

// hide removes volume names from a message, because they differ for each download and would make
// equal failures look different.
func (n names) hide(s string) string { return n.any.ReplaceAllString(s, "…") }

// marks returns a function that reports whether a volume name is a ready marker for the image t.
func (n names) marks(t target) func(name string) bool {
	return func(name string) bool {
		data, marker := strings.CutSuffix(name, ready)
		of, _, ok := n.read(data)
		return marker && ok && of == t
	}
}

// published returns the copy of the image to use. Among the data volumes that have a marker, that
// is the first by name.
func (n names) published(volumes []Volume, t target) (Base, bool) {
	sizes := map[string]int64{}
	for _, v := range volumes {
		sizes[v.Name] = v.Capacity
	}

	var first Base
	for _, v := range volumes {
		of, _, ok := n.read(v.Name)
		size := sizes[v.Name+ready]
		if ok && of == t && size > 0 && (first.Volume == "" || v.Name < first.Volume) {
			first = Base{Volume: v.Name, Format: t.format, VirtualSize: size}
		}
	}
	return first, first.Volume != ""
}

// unfinished returns the data volumes of a checksum that have no marker, oldest first, whatever
// their format.
func (n names) unfinished(volumes []Volume, sum string) (out []string) {
	marked := map[string]bool{}
	for _, v := range volumes {
		if data, ok := strings.CutSuffix(v.Name, ready); ok {
			marked[data] = true
		}
	}

	for _, v := range volumes {
		if of, _, ok := n.read(v.Name); ok && of.sum == sum && !marked[v.Name] {
			out = append(out, v.Name)
		}
	}
	slices.Sort(out)
	return out
}

// abandoned reports whether the start time in a data volume's name is so old that no process can
// still be writing the volume.
func (n names) abandoned(name string, now time.Time) bool {
	_, start, ok := n.read(name)
	return ok && now.Sub(start) > Abandoned
}

func has(volumes []Volume, name string) bool {
	return slices.ContainsFunc(volumes, func(v Volume) bool { return v.Name == name })
}
