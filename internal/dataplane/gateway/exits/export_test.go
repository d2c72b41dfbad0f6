package exits

import "github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"

// RejectedTry returns the record of the rejection of t, which must have been judged.
func (t *Try) RejectedTry() *blocks.RejectedTry { return t.suspicion.rejection }

// Follow gives s the history of the requests of earlier, as if it had made their tries.
func (s *Search) Follow(earlier ...*Try) {
	for _, t := range earlier {
		h := &t.request().history
		s.request.suspects = append(s.request.suspects, h.suspects...)
		s.request.rejections = append(s.request.rejections, h.rejections...)
	}
}

// Escape makes the next try take a new exit ID.
func (s *Search) Escape() { s.request.escapes = true }

// HasSetback reports whether further tries prefer other proxies.
func (s *Search) HasSetback() bool { return len(s.request.setbacks) > 0 }
