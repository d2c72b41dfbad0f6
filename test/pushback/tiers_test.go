package pushback_test

import "testing"

func TestASiteThatBlocksThePoolGetsFewRequestsFromIt(t *testing.T) {
	cases{"403": func(s *setup) bounds {
		s.members = 5
		s.vendor = true
		s.model = among(s.members, always(status(403)))
		return bounds{rejected: 20}
	}}.run(t, unchanged)
}
