package images

import (
	"fmt"
	"path"
	"regexp"
	"time"
)

// Stamp identifies the sources of an image. Empty fields are omitted.
type Stamp struct {
	// Version is also the tag of the image.
	Version string
	// Revision is the commit, and Date is the commit's date in RFC 3339 format. The date of the
	// build is not used, so that the same sources give the same image.
	Revision, Date string
}

// tagPattern matches the tags that a registry accepts. It also keeps spaces out of the linker's flags.
var tagPattern = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$`)

func (s Stamp) check() error {
	for name, value := range map[string]string{"version": s.Version, "revision": s.Revision} {
		if value != "" && !tagPattern.MatchString(value) {
			return fmt.Errorf("%s %q: 1 to 128 letters, digits, '_', '.' and '-', beginning with no '.' or '-'", name, value)
		}
	}
	if _, err := s.created(); err != nil {
		return fmt.Errorf("date %q: no date and time in RFC 3339", s.Date)
	}
	return nil
}

// created returns the date of the commit, or the Unix epoch if that is unknown.
func (s Stamp) created() (time.Time, error) {
	if s.Date == "" {
		return time.Unix(0, 0).UTC(), nil
	}
	t, err := time.Parse(time.RFC3339, s.Date)
	return t.UTC(), err
}

// ldflags returns the linker flags that write the stamp into the programs.
func (s Stamp) ldflags() (out string) {
	for _, v := range [][2]string{{"version", s.Version}, {"revision", s.Revision}, {"date", s.Date}} {
		if v[1] != "" {
			out += " -X " + path.Join(module, "internal/platform/version") + "." + v[0] + "=" + v[1]
		}
	}
	return out
}

// labels returns the standard labels of the OCI image specification.
func (s Stamp) labels() map[string]string {
	const at = "org.opencontainers.image."
	out := map[string]string{
		at + "title":         OperatorName,
		at + "description":   "Declares, provisions, probes and leases egress proxies for crawlers.",
		at + "licenses":      "Apache-2.0",
		at + "url":           "https://" + module,
		at + "source":        "https://" + module,
		at + "documentation": "https://" + module + "/blob/main/README.md",
	}

	for name, value := range map[string]string{"version": s.Version, "revision": s.Revision, "created": s.Date} {
		if value != "" {
			out[at+name] = value
		}
	}
	return out
}
