package site

import (
	"cmp"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// Index finds the Site that governs a host. It is immutable. A nil *Index is valid and empty.
type Index struct {
	specs []*Spec
	// winners maps each host that a Site names, including AnyHost, to the Site that governs it.
	winners map[scopedHost]Site
	// passthrough lists the namespaces that have a Site with Passthrough, whose TLS is never inspected.
	passthrough []string
	// mirroring lists the namespaces that have a Site with Mirror, which reproduces the client's
	// TLS handshake toward the site.
	mirroring []string
	// barring lists the namespaces that have a Site that excludes some proxy tiers (BarredTiers).
	barring []string
	// refusing lists the namespaces that have a Site that refuses some kinds of request (Refuse).
	refusing []string
	// obeying lists the namespaces that have a Site that asks for robots.txt to be obeyed.
	obeying []string
	// platforms holds the Sites that have HostsWithHeader, which identify a hosting platform by a
	// response header.
	platforms []*Spec
}

type scopedHost struct {
	namespace string
	host      string
}

// Site is the result of looking up one host in one namespace: the Site resource that governs the
// host, and the key of its state.
type Site struct {
	// Spec is nil if no Site governs the host.
	Spec *Spec
	// Key is equal for the hosts of a namespace that share state. For the hosts that a Site names,
	// Key is the Site's namespace/name, which no host name can equal. For every other host, Key is
	// the host itself.
	Key string

	// shared lists the hosts that share cooldowns. It is a pointer so that Site values can be
	// compared with ==.
	shared *[]string
	// patterns has the compiled patterns of Spec.Expect. It can be nil.
	patterns *patterns
}

// NewIndex indexes specs, which must not change afterwards.
func NewIndex(specs []*Spec) *Index {
	x := &Index{winners: make(map[scopedHost]Site, len(specs))}
	x.specs = slices.DeleteFunc(slices.Clone(specs), func(s *Spec) bool { return s == nil })
	slices.SortFunc(x.specs, func(a, b *Spec) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	for _, spec := range x.specs {
		x.add(spec)
	}
	return x
}

// add makes spec the governing Site of each of its hosts that no earlier Site has claimed.
func (x *Index) add(spec *Spec) {
	named := Site{Spec: spec, Key: spec.Namespace + "/" + spec.Name, shared: new([]string), patterns: new(patterns)}
	for _, host := range spec.Hosts {
		key := scopedHost{spec.Namespace, host}
		if _, taken := x.winners[key]; taken || host == "" {
			continue
		}
		x.winners[key] = named
		if host != AnyHost {
			*named.shared = append(*named.shared, host)
		}
	}

	if spec.HostsWithHeader != nil {
		x.platforms = append(x.platforms, spec)
	}
	list := func(namespaces *[]string, has bool) {
		if n := len(*namespaces); has && (n == 0 || (*namespaces)[n-1] != spec.Namespace) {
			*namespaces = append(*namespaces, spec.Namespace)
		}
	}
	list(&x.passthrough, spec.Passthrough)
	list(&x.mirroring, spec.Mirror)
	list(&x.barring, spec.BarredTiers != 0)
	list(&x.refusing, len(spec.Refuse) > 0)
	list(&x.obeying, spec.Robots != "")
}

// Specs returns all Sites, ordered by namespace and name. The caller must not change the slice.
func (x *Index) Specs() []*Spec {
	if x == nil {
		return nil
	}
	return x.specs
}

// Find returns the Site that governs a canonical host for the exits of a namespace. The Site with
// the longest matching host wins, and among equal matches the Site whose name sorts first. It does
// not allocate.
func (x *Index) Find(namespace, host string) Site {
	if x == nil || len(x.winners) == 0 {
		return Site{Key: host}
	}

	for name := range (policy.Target{Host: host}).Names() {
		if name == policy.EveryTarget || name == AnyHost {
			continue
		}
		if found, ok := x.winners[scopedHost{namespace, name}]; ok {
			return found
		}
	}
	return Site{Spec: x.winners[scopedHost{namespace, AnyHost}].Spec, Key: host}
}

// PassthroughNamespaces returns, in order, the namespaces in which the Site that governs host has
// Passthrough.
func (x *Index) PassthroughNamespaces(host string) []string {
	if x == nil {
		return nil
	}
	return x.namespacesWith(x.passthrough, host, func(s *Spec) bool { return s.Passthrough })
}

// MirrorNamespaces returns, in order, the namespaces in which the Site that governs host has
// Mirror, which reproduces the client's TLS handshake toward the site.
func (x *Index) MirrorNamespaces(host string) []string {
	if x == nil {
		return nil
	}
	return x.namespacesWith(x.mirroring, host, func(s *Spec) bool { return s.Mirror })
}

// RobotsNamespaces returns, in order, the namespaces in which the Site that governs host has
// Robots.
func (x *Index) RobotsNamespaces(host string) []string {
	if x == nil {
		return nil
	}
	return x.namespacesWith(x.obeying, host, func(s *Spec) bool { return s.Robots != "" })
}

// RefusesAny reports whether any Site has Refuse. RefusingNamespaces may be called only if it
// returns true.
func (x *Index) RefusesAny() bool { return x != nil && len(x.refusing) > 0 }

// RefusingNamespaces returns, in order, the namespaces in which the Site that governs host refuses
// that kind of request.
func (x *Index) RefusingNamespaces(host string, kind Resource) []string {
	return x.namespacesWith(x.refusing, host, func(s *Spec) bool { return s.Refuses(kind) })
}

func (x *Index) namespacesWith(candidates []string, host string, has func(*Spec) bool) (namespaces []string) {
	for _, namespace := range candidates {
		if spec := x.Find(namespace, host).Spec; spec != nil && has(spec) {
			namespaces = append(namespaces, namespace)
		}
	}
	return namespaces
}

// Bars returns the rules that keep requests for a canonical host away from the proxy tiers that the
// host's Sites do not allow. They are ordered by namespace.
func (x *Index) Bars(host string) (bars policy.Bars) {
	if x == nil || host == "" {
		return nil
	}

	for _, namespace := range x.barring {
		if spec := x.Find(namespace, host).Spec; spec != nil && spec.BarredTiers != 0 {
			bars = append(bars, policy.Bar{Namespace: namespace, Tiers: spec.BarredTiers})
		}
	}
	return bars
}

// MaxTries returns how many times a request may be sent, which is at least once.
func (s Site) MaxTries() int {
	if !s.StatesMaxTries() {
		return DefaultMaxTries
	}
	return s.Spec.MaxTries
}

// StatesMaxTries reports whether the user has set maxTries in the Site.
func (s Site) StatesMaxTries() bool { return s.Spec != nil && s.Spec.MaxTries >= 1 }

// ControlPath returns the path that the user has configured for control requests, with which the
// gateway checks whether the site accepts an exit. It returns "" if none is set.
func (s Site) ControlPath() string {
	if s.Spec == nil {
		return ""
	}
	return s.Spec.ControlPath
}

// SkipsVerification reports whether any certificate is accepted for a canonical host that s governs.
func (s Site) SkipsVerification(host string) bool {
	if s.Spec == nil || len(s.Spec.UnverifiedHosts) == 0 {
		return false
	}

	for name := range (policy.Target{Host: host}).Names() {
		if slices.Contains(s.Spec.UnverifiedHosts, name) {
			return true
		}
	}
	return false
}

// SharedHosts returns the hosts that share cooldowns: the hosts that the Site both names and
// governs. It returns nil for a host that only AnyHost matches, and without a Site. The caller must
// not change the slice.
func (s Site) SharedHosts() []string {
	if s.shared == nil {
		return nil
	}
	return *s.shared
}

// Streams reports whether the Site has turned off buffering response bodies, resuming broken
// bodies, and starting a second try in parallel with a slow one.
func (s Site) Streams() bool { return s.Spec != nil && s.Spec.Streaming }

// Learns reports whether the gateway may learn rates for the site, and pause or ban exits on its own.
func (s Site) Learns() bool { return s.Spec == nil || !s.Spec.NoLearning }
