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

// Report takes the result of a write to o, an object of that kind. write describes it, as in
// "writing the status". If err is a rejection, Report records a Warning. Call it after every try:
// the recorder counts the repeats in one Event, and a Recorder learns when the rejection has ended.
// It does not block.
func Report(recorder events.EventRecorder, kind string, o metav1.Object, write string, err error) {
	var note string
	if err != nil {
		note = Message(fmt.Errorf("%s: %w", write, err))
	}
	if r, ok := recorder.(*Recorder); ok {
		r.update(target{kind, o.GetNamespace(), o.GetName(), write}, note, err)
	}
	if note == "" {
		return
	}

	// With a resourceVersion, the recorder would treat every Event as new.
	about := &metav1.PartialObjectMetadata{
		Namespace: o.GetNamespace(), Name: o.GetName(), UID: o.GetUID(),
	}
	about.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(kind))

	// The recorder merges Events that differ only in their note, and keeps the first note. The checksum
	// in the action gives a rejection for another reason its own Event.
	action := fmt.Sprintf("Write-%08x", crc32.ChecksumIEEE([]byte(note)))
	recorder.Eventf(about, nil, corev1.EventTypeWarning, v1alpha1.ReasonWriteRejected, action, "%s", note)
}
