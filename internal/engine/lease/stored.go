package lease

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// This file is version 1 of the stored format (store.Format). Fields and kinds of entries can be
// added if data without them still opens whole. Any other change needs a new version and a migration.
// Values are JSON, times are Unix milliseconds, and lengths are milliseconds. A field named Length
// says how long its entry had left when it was written, which holds even if the clock was wrong.

// The prefix of an entry's key says what kind of entry it is.
const (
	leasePrefix    = "lease:"
	sessionPrefix  = "session:"
	cooldownPrefix = "cooldown:"
	bansPrefix     = "bans:"
	holdKey        = "hold:"
)

// leaseKey returns the key of a lease in the store. The start time comes before the random ID, so
// that the leases of one batch are neighbours in a sorted store and share its pages.
func leaseKey(r *record) string {
	return leasePrefix + strconv.FormatInt(millis(r.start), 10) + ":" + r.id
}

// storedProxy is the stored form of a fleet.LeaseKey.
type storedProxy struct {
	UID     string `json:"uid"`
	Attempt int64  `json:"attempt,omitzero"`
	Scheme  string `json:"scheme,omitzero"`
	Host    string `json:"host,omitzero"`
	Port    int32  `json:"port,omitzero"`
}

func storedProxyOf(k fleet.LeaseKey) storedProxy {
	return storedProxy{k.UID, k.Attempt, k.Endpoint.Scheme, k.Endpoint.Host, k.Endpoint.Port}
}

func (p storedProxy) key() fleet.LeaseKey {
	return fleet.LeaseKey{
		UID:      p.UID,
		Attempt:  p.Attempt,
		Endpoint: fleet.Endpoint{Scheme: p.Scheme, Host: p.Host, Port: p.Port},
	}
}

// storedLease is the stored form of a lease. It stays in the store for the cooldown window after
// the lease has ended, so that late reports still find it.
type storedLease struct {
	Principal string      `json:"principal,omitzero"`
	Target    string      `json:"target,omitzero"`
	Proxy     storedProxy `json:"proxy"`
	Namespace string      `json:"namespace"`
	Exits     [2]string   `json:"exits,omitzero"`
	// Expires is when the lease ends or has ended.
	Expires int64 `json:"expires"`
	// Ended is "released" or "gone" if the lease has ended early. The fields below are then empty.
	Ended string `json:"ended,omitzero"`

	Name     string   `json:"name,omitzero"`
	Start    int64    `json:"start,omitzero"`
	TTL      int64    `json:"ttl,omitzero"`
	Key      string   `json:"key,omitzero"`
	Body     [32]byte `json:"body,omitzero"`
	Session  string   `json:"session,omitzero"`
	Selector [16]byte `json:"selector,omitzero"`
	Gateways []string `json:"gateways,omitempty"`
	Direct   bool     `json:"direct,omitzero"`
	Retired  bool     `json:"retired,omitzero"`
	// GatewayUntil is absent if gateways may use the lease until it expires.
	GatewayUntil int64 `json:"gatewayUntil,omitzero"`
	// VendorExit is absent unless the lease has an exit of a rotating proxy.
	VendorExit *storedVendorExit `json:"vendorExit,omitzero"`
}

// storedVendorExit is the stored form of a VendorExit. It contains no credentials, only the values
// that complete the proxy's credentials for this exit.
type storedVendorExit struct {
	Name    string            `json:"name"`
	Number  uint64            `json:"number"`
	IDs     rotating.IDs      `json:"ids,omitzero"`
	Choices map[string]string `json:"choices,omitempty"`
	Expires int64             `json:"expires"`
	Spent   bool              `json:"spent,omitzero"`
}

// The values of storedLease.Ended.
const (
	endedReleased = "released"
	endedGone     = "gone"
)

// storedSession is the stored form of a session whose lease has ended. A session with a live lease
// is stored as part of that lease.
type storedSession struct {
	Principal     string   `json:"principal,omitzero"`
	ID            string   `json:"id"`
	Selector      [16]byte `json:"selector"`
	Target        string   `json:"target,omitzero"`
	LastLease     string   `json:"lastLease"`
	LostUntil     int64    `json:"lostUntil,omitzero"`
	LeftNamespace string   `json:"leftNamespace,omitzero"`
	LeftName      string   `json:"leftName,omitzero"`
	Forget        int64    `json:"forget"`
	Length        int64    `json:"length,omitzero"`
}

// storedCooldown is the stored form of a cooldown. It belongs either to Proxy, or to Exit in Namespace.
type storedCooldown struct {
	Proxy     storedProxy `json:"proxy,omitzero"`
	Namespace string      `json:"namespace,omitzero"`
	Exit      string      `json:"exit,omitzero"`
	Target    string      `json:"target,omitzero"`
	Principal string      `json:"principal,omitzero"`
	Result    Result      `json:"result"`
	Since     int64       `json:"since"`
	Until     int64       `json:"until"`
	Length    int64       `json:"length,omitzero"`
	Liftable  bool        `json:"liftable,omitzero"`
}

type storedBans struct {
	Proxy storedProxy `json:"proxy"`
	Bans  []storedBan `json:"bans"`
}

type storedBan struct {
	Lease  string `json:"lease,omitzero"`
	Target string `json:"target,omitzero"`
	At     int64  `json:"at"`
}

// storedHold is the stored form of a startup hold that is still running: the time after a start
// during which capped proxies are not leased.
type storedHold struct {
	Until  int64 `json:"until"`
	Length int64 `json:"length,omitzero"`
}

// millis converts t to Unix milliseconds. It rounds up, so that nothing ends sooner after a restart.
func millis(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.Add(time.Millisecond - 1).UnixMilli()
}

func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// lengthOf converts d to milliseconds. Like millis, it rounds up.
func lengthOf(d time.Duration) int64 { return (d + time.Millisecond - 1).Milliseconds() }

func durationOf(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// exitCipher encrypts the exit IDs that are hashes of credentials before they are stored, because
// password guesses could be tested against such a hash. Such an ID is one AES block. IDs that are
// addresses are left as they are.
type exitCipher struct{ block cipher.Block }

func newExitCipher(secret string) (exitCipher, error) {
	key := sha256.Sum256([]byte("lease store exits\x00" + secret))
	block, err := aes.NewCipher(key[:])
	return exitCipher{block}, err
}

func (c exitCipher) seal(id string) string { return applyToBlock(id, c.block.Encrypt) }
func (c exitCipher) open(id string) string { return applyToBlock(id, c.block.Decrypt) }

func applyToBlock(id string, apply func(dst, src []byte)) string {
	if len(id) != 2*aes.BlockSize {
		return id
	}

	block, err := hex.DecodeString(id)
	if err != nil {
		return id
	}
	apply(block, block)
	return hex.EncodeToString(block)
}

func (v *storedSession) left() types.NamespacedName {
	return types.NamespacedName{Namespace: v.LeftNamespace, Name: v.LeftName}
}
