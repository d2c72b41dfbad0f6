package eventlimit

import (
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
)

// Metrics counts the Events that are dropped. It must not block.
type Metrics interface {
	// Suppressed is called for each Event that is dropped; kind is Normal or Warning.
	Suppressed(kind string)
}

// Limits are the rates at which Events may be published.
type Limits struct {
	// Object limits the Events with one reason about one object.
	Object Rate
	// Reason limits the Events with one reason about all objects of a kind.
	Reason Rate
	// Global limits all Events together.
	Global Rate
	// Reserve is how many tokens of the Global bucket only Warning Events may use. It is between 0
	// and Global.Burst.
	Reserve int
}

// Defaults returns the operator's rate limits for Events. If a thousand Proxies fail at once, they
// publish a hundred Events and then five a second. The highest sustained rate that an API server
// sees is ten Events a second, or twice as many requests.
func Defaults() Limits {
	return Limits{
		Object:  Rate{Burst: 10, Every: time.Minute},
		Reason:  Rate{Burst: 100, Every: 200 * time.Millisecond},
		Global:  Rate{Burst: 300, Every: 100 * time.Millisecond},
		Reserve: 150,
	}
}

// Options configure a Recorder. Clock is required.
type Options struct {
	Clock clock.PassiveClock
	// Limits is Defaults() when zero. Every burst and every interval in it has to be positive.
	Limits Limits
	// Metrics may be nil.
	Metrics Metrics
}

// Recorder is an events.EventRecorder that forwards the Events within its limits to another
// recorder. It is safe for concurrent use, needs no goroutine, and blocks no longer than the other
// recorder does.
type Recorder struct {
	next events.EventRecorder
	o    Options

	mu      sync.Mutex
	time    stopwatch
	objects *buckets[subject]
	reasons *buckets[class]
	global  *buckets[struct{}]
}

// class identifies the Events that have the same kind of object (of), event type (kind) and reason.
type class struct {
	of     string
	kind   string
	reason string
}

// subject identifies the Events that concern one object and have the same event type and reason.
type subject struct {
	class
	namespace string
	name      string
	uid       types.UID
}

// New returns a Recorder that forwards to next. All publishers of Events should share one Recorder,
// because each Recorder applies the limits separately.
func New(next events.EventRecorder, o Options) *Recorder {
	if o.Limits == (Limits{}) {
		o.Limits = Defaults()
	}
	return &Recorder{
		next: next, o: o, objects: newBuckets[subject](o.Limits.Object), reasons: newBuckets[class](o.Limits.Reason),
		global: newBuckets[struct{}](o.Limits.Global),
	}
}

// Eventf implements events.EventRecorder. An Event that exceeds a limit is dropped, and is only
// counted in Metrics.
func (r *Recorder) Eventf(regarding, related runtime.Object, eventtype, reason, action, note string, args ...any) {
	if r.admits(subjectOf(regarding, eventtype, reason)) {
		r.next.Eventf(regarding, related, eventtype, reason, action, note, args...)
		return
	}
	if r.o.Metrics == nil {
		return
	}

	if eventtype != corev1.EventTypeWarning {
		// Only Normal and Warning may become values of the metric's label.
		eventtype = corev1.EventTypeNormal
	}
	r.o.Metrics.Suppressed(eventtype)
}

// admits reports whether an Event may be published. That needs a token from each of three buckets:
// those for its object, for its reason, and for all Events. Only a Warning may use the reserved
// tokens of the last bucket. If all three have a token for the Event, admits takes one from each.
func (r *Recorder) admits(s subject) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	now := r.time.at(r.o.Clock.Now())
	least := 1
	if s.kind != corev1.EventTypeWarning {
		least += r.o.Limits.Reserve
	}
	if !r.objects.have(s, 1, now) || !r.reasons.have(s.class, 1, now) || !r.global.have(struct{}{}, least, now) {
		return false
	}

	r.objects.take(s, now)
	r.reasons.take(s.class, now)
	r.global.take(struct{}{}, now)
	return true
}

func subjectOf(regarding runtime.Object, eventtype, reason string) subject {
	s := subject{kind: eventtype, reason: reason}
	if regarding == nil {
		return s
	}

	s.of = regarding.GetObjectKind().GroupVersionKind().Kind
	if about, err := meta.Accessor(regarding); err == nil {
		s.namespace, s.name, s.uid = about.GetNamespace(), about.GetName(), about.GetUID()
	}
	return s
}

var _ events.EventRecorder = (*Recorder)(nil)
