package report

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

const (
	// recentRejection is how long an Event counts. client-go writes the first two occurrences, and
	// then updates the Event every 30 minutes. The operator's rate limit and backoff add up to two
	// minutes. With a shorter time, the item would disappear while writes are still rejected.
	recentRejection = 35 * time.Minute
	// maxRejections bounds the Events that are read.
	maxRejections = 500
)

// readRejections adds one item for the latest rejected write whose reason no other item gives. Only
// an Event can tell that an object's status cannot be written.
func (s *Status) readRejections(ctx context.Context, in *factory.Installation) {
	var events corev1.EventList
	if in.Objects().List(ctx, &events, kube.Limit(maxRejections), kube.MatchingFields{
		"reason": v1alpha1.ReasonWriteRejected, "involvedObject.apiVersion": v1alpha1.GroupVersion().String(),
	}) != nil {
		return // The user need not be allowed to list Events.
	}

	recent := slices.DeleteFunc(events.Items, func(e corev1.Event) bool {
		return time.Since(lastObserved(&e)) > recentRejection || s.mentions(rejectionReason(&e))
	})
	if len(recent) == 0 {
		return
	}

	latest := slices.MaxFunc(recent, func(a, b corev1.Event) int { return lastObserved(&a).Compare(lastObserved(&b)) })
	object := latest.InvolvedObject
	name := strings.TrimPrefix(in.DisplayName(object.Namespace, object.Name), "/") // A ProviderHealth has no namespace.
	text := fmt.Sprintf("Kubernetes has rejected writes of the operator; the latest recorded rejection was at %s, for the %s %s: %s",
		lastObserved(&latest).Local().Format(time.DateTime), object.Kind, name, latest.Message)
	s.add(about("the operator's rejected writes", output.Printable(text, "")))
}

func lastObserved(e *corev1.Event) time.Time {
	if e.Series != nil {
		return e.Series.LastObservedTime.Time
	}
	return e.EventTime.Time
}

// rejectionReason returns what follows the object's name in the message, or else the whole message.
// A pool's condition names only one of the members that are rejected for the same reason.
func rejectionReason(e *corev1.Event) string {
	if _, reason, ok := strings.Cut(e.Message, strconv.Quote(e.InvolvedObject.Name)); ok && reason != "" {
		return reason
	}
	return e.Message
}

// mentions reports whether an item contains text.
func (s *Status) mentions(text string) bool {
	return slices.ContainsFunc(textsOf(s.Items), func(item string) bool { return strings.Contains(item, text) })
}
