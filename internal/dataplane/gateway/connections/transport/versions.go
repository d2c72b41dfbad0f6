package transport

import "k8s.io/utils/lru"

// maxKnownVersions bounds the sites that are remembered as speaking only HTTP/1.1. If a site is
// forgotten, the requests that arrive together wait for one more handshake.
const maxKnownVersions = 4096

// siteVersions remembers the sites that have chosen HTTP/1.1 when they were last offered HTTP/2. It
// is safe for concurrent use.
type siteVersions struct{ onlyHTTP1 *lru.Cache }

type versionKey struct{ principal, address, serverName string }

func newSiteVersions() siteVersions { return siteVersions{lru.New(maxKnownVersions)} }

func (k *idleKey) forVersion() versionKey {
	return versionKey{k.owner.Principal, k.address, k.serverName}
}

func (v siteVersions) hasOnlyHTTP1(k *idleKey) bool {
	_, found := v.onlyHTTP1.Get(k.forVersion())
	return found
}

// note records which HTTP version the site has chosen on a new connection that offered HTTP/2. c is
// zero if connecting has failed.
func (v siteVersions) note(k *idleKey, c connection) {
	switch {
	case c.exclusive != nil:
		v.onlyHTTP1.Add(k.forVersion(), nil)
	case c.shared != nil:
		v.onlyHTTP1.Remove(k.forVersion())
	}
}
