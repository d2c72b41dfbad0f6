package overlap

import (
	"crypto/sha256"
	"encoding/json"
	"maps"
	"sync"
	"time"

	"github.com/go-logr/logr"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
)

// forgetAfter is when the Guard forgets an object that it has not been asked about. It outlasts a hold.
const forgetAfter = 2 * maxHold

// Object is one version of an object, as a controller has read or written it.
type Object struct {
	Kind string
	types.NamespacedName
	UID        types.UID
	Version    string
	Generation int64
	// Status is compared by its JSON.
	Status any
}

// ObjectOf returns the Object for o, whose status is given separately.
func ObjectOf(kind string, o metav1.Object, status any) Object {
	name := types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
	return Object{
		Kind:           kind,
		NamespacedName: name,
		UID:            o.GetUID(),
		Version:        o.GetResourceVersion(),
		Generation:     o.GetGeneration(),
		Status:         status,
	}
}

// Signs are what the status of an object shows about its owner.
type Signs struct {
	// Provider is the name of the object's provider.
	Provider string
	// Managed says that the status can only stem from an installation which has that provider.
	Managed bool
	// SpecObserved says that the status is about the current spec.
	SpecObserved bool
	// HasMembers says that the object is a pool with instances. It waits longer than its members, whose
	// reports reveal an owner without making anything look not Ready.
	HasMembers bool
}

// Guard says how long a controller must leave an object to another installation. Its methods are safe
// for concurrent use and do not block. A nil Guard never asks for a wait.
type Guard struct {
	clock clock.PassiveClock
	log   logr.Logger
	// overwriteLimit is after how many overwrites this installation gives way.
	overwriteLimit int

	mu sync.Mutex
	// objects is keyed by UID, because a new object that reuses a name has not been overwritten.
	objects map[types.UID]*history
	// owners has the providers that another installation is known to manage, with the time when each
	// was last asked about. One sign of an owner covers all its objects in the namespace.
	owners map[providerKey]time.Time
	// warned says when the overlap in each namespace was last logged.
	warned  map[string]time.Time
	sweptAt time.Time
}

type providerKey struct{ namespace, provider string }

type fingerprint [sha256.Size]byte

func fingerprintOf(status any) fingerprint {
	text, _ := json.Marshal(status) //nolint:errchkjson // it has been decoded from JSON
	return sha256.Sum256(text)
}

// NewGuard returns the Guard of an installation. One that is restricted to a namespace gives way later
// than one that watches all, because it is probably the one that the namespace's crawlers use.
func NewGuard(c clock.PassiveClock, log logr.Logger, restricted bool) *Guard {
	g := &Guard{
		clock: c, log: log, overwriteLimit: overwritesToGiveWay,
		objects: map[types.UID]*history{}, owners: map[providerKey]time.Time{}, warned: map[string]time.Time{},
	}
	if restricted {
		g.overwriteLimit *= 2
	}
	return g
}

// WaitForOwner returns how long to leave alone an object that this installation cannot manage, because
// it lacks the provider or the instance belongs to another. With zero, the caller may act.
func (g *Guard) WaitForOwner(o Object, signs Signs) time.Duration {
	if g == nil {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	now, key := g.clock.Now(), providerKey{o.Namespace, signs.Provider}
	h := g.historyOf(o, now)
	_, ownerIsKnown := g.owners[key]
	if h.see(o, now) && signs.Managed {
		ownerIsKnown = true
		g.warn(o, now)
	}

	wait := h.waitForOwner(ownerIsKnown, signs, now)
	if ownerIsKnown && wait > 0 {
		g.owners[key] = now
	} else {
		delete(g.owners, key)
	}
	return wait
}

// WaitIfContested returns how long not to write the status of an object that any installation can
// manage. With zero, the caller may write.
func (g *Guard) WaitIfContested(o Object) time.Duration {
	if g == nil {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	now := g.clock.Now()
	h := g.historyOf(o, now)
	if h.see(o, now) && h.contested(g.overwriteLimit, now) {
		h.hold.extend(now)
		g.warn(o, now)
	}
	return h.hold.left(now)
}

// Wrote notes a write of the status. o is the API server's response. After an error, only its UID
// is used.
func (g *Guard) Wrote(o Object, err error) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()

	switch h := g.objects[o.UID]; {
	case h == nil, apierrors.IsConflict(err):
	case err == nil:
		h.wrote(o)
	default:
		delete(g.objects, o.UID) // The write may have taken effect, and must not look like another's.
	}
}

func (g *Guard) historyOf(o Object, now time.Time) *history {
	if now.Sub(g.sweptAt) >= maxHold {
		g.sweptAt = now
		maps.DeleteFunc(g.objects, func(_ types.UID, h *history) bool { return now.Sub(h.usedAt) >= forgetAfter })
		maps.DeleteFunc(g.owners, func(_ providerKey, at time.Time) bool { return now.Sub(at) >= forgetAfter })
		maps.DeleteFunc(g.warned, func(_ string, at time.Time) bool { return now.Sub(at) >= forgetAfter })
	}

	if g.objects[o.UID] == nil {
		g.objects[o.UID] = &history{}
	}
	return g.objects[o.UID]
}

func (g *Guard) warn(o Object, now time.Time) {
	if now.Sub(g.warned[o.Namespace]) < maxHold {
		return
	}
	g.warned[o.Namespace] = now
	g.log.Info("WARNING: another installation may be watching this namespace too, so the objects whose status it writes are left to it; "+
		"watched namespaces must not overlap, so restrict one installation with --namespace", "namespace",
		o.Namespace, "kind", o.Kind, "name", o.Name)
}
