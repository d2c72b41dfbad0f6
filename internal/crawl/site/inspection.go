package site

import "slices"

// NeedingInspection returns the fields of the Site that cannot be enforced on traffic that the
// gateway does not inspect. inTunnels says that the traffic is in tunnels. A rate limit still
// applies to plain HTTP requests, but counts a whole tunnel as one request.
func (s *Spec) NeedingInspection(inTunnels bool) (fields []string) {
	for _, field := range []struct {
		name  string
		fails bool
	}{
		{"rateLimit", inTunnels && s.RateLimit != RateLimit{}},
		{"robots", s.Robots != ""},
		{"refuse", len(s.Refuse) > 0 && !slices.Contains(s.Refuse, Everything)},
		{"rules", len(s.Rules) > 0},
		{"expect", len(s.Expect) > 0},
	} {
		if field.fails {
			fields = append(fields, field.name)
		}
	}
	return fields
}
