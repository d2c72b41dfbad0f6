package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// addRejections adds one item for the oldest rejected write whose reason no other item gives. An
// object whose status cannot be written does not show that itself.
func (s *Status) addRejections(in *factory.Installation, writes []client.RejectedWrite) {
	i := slices.IndexFunc(writes, func(w client.RejectedWrite) bool {
		isElsewhere := in.Namespace() != "" && w.Namespace != "" && w.Namespace != in.Namespace()
		return !isElsewhere && (w.Error == "" || !s.mentions(rejectionReason(w)))
	})
	if i < 0 {
		return
	}

	w := writes[i]
	name := strings.TrimPrefix(in.DisplayName(w.Namespace, w.Name), "/") // A ProviderHealth has no namespace.
	text := fmt.Sprintf("Kubernetes rejects writes of the operator; for the %s %s since %s: %s",
		w.Kind, name, w.Since.Local().Format(time.DateTime), cmp.Or(w.Error, "the operator's log has the reason"))
	s.add(about("the operator's rejected writes", output.Printable(text, "")))
}

// rejectionReason returns what follows the object's name in the message, or else the whole message.
// A pool's condition names only one of the members that are rejected for the same reason.
func rejectionReason(w client.RejectedWrite) string {
	if _, reason, ok := strings.Cut(w.Error, strconv.Quote(w.Name)); ok && reason != "" {
		return reason
	}
	return w.Error
}

// mentions reports whether an item contains text.
func (s *Status) mentions(text string) bool {
	return slices.ContainsFunc(textsOf(s.Items), func(item string) bool { return strings.Contains(item, text) })
}
