// Package rejection shows on an object that the API server has rejected a write to it, for example
// because of an admission policy, a webhook, a quota or a missing permission.
package rejection

import (
	"fmt"
	"hash/crc32"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// Message returns the text of err, fit for a condition, if the API server has rejected a write. It
// returns "" if err is nil, if the write has only lost a race, or if it may have succeeded.
func Message(err error) string {
	switch {
	// An admission policy chooses among these reasons.
	case apierrors.IsInvalid(err), apierrors.IsForbidden(err),
		apierrors.IsUnauthorized(err), apierrors.IsRequestEntityTooLargeError(err):
	// A webhook has denied the write, or cannot be reached.
	case apierrors.IsBadRequest(err), apierrors.ReasonForError(err) == metav1.StatusReasonInternalError:
	default:
		return ""
	}
	return message.Clean(err.Error())
}

// Report records a Warning about o, an object of that kind, if err is a rejection. The text of err
// should name the write. Call it after every retry: the recorder counts the repeats in one Event, and
// keeps that from expiring. It does not block.
func Report(recorder events.EventRecorder, kind string, o metav1.Object, err error) {
	note := Message(err)
	if note == "" {
		return
	}

	// With a resourceVersion, the recorder would treat every Event as new.
	about := &metav1.PartialObjectMetadata{
		ObjectMeta: metav1.ObjectMeta{Namespace: o.GetNamespace(), Name: o.GetName(), UID: o.GetUID()},
	}
	about.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(kind))

	// The recorder merges Events that differ only in their note, and keeps the first note. The checksum
	// in the action gives a rejection for another reason its own Event.
	action := fmt.Sprintf("Write-%08x", crc32.ChecksumIEEE([]byte(note)))
	recorder.Eventf(about, nil, corev1.EventTypeWarning, v1alpha1.ReasonWriteRejected, action, "%s", note)
}
