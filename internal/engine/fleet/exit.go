package fleet

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// ProviderExit returns the exit address in st if the provider reported it, and otherwise "".
func ProviderExit(st *v1alpha1.ProxyStatus) string {
	if st.ExitObserved {
		return ""
	}
	return st.ExitAddress
}

// Exit returns the address that sites see, as the provider reports it or probes have observed it,
// or "" if it is unknown.
func (p *Proxy) Exit() string {
	if p.ExitAddress == "" && p.Probe.ObserveExit {
		return p.Verdict.Exit
	}
	return p.ExitAddress
}

// ExitKey identifies an exit, and is equal for proxies that a site cannot tell apart. It includes
// the namespace, so that no tenant can put another tenant's exits into cooldown. The zero value
// stands for no exit.
type ExitKey struct {
	Namespace string
	// ID is an address or a hash that depends on credentials. It must not be shown to clients.
	ID string
}

// String returns the key as text.
func (k ExitKey) String() string { return k.Namespace + "/" + k.ID }

// ExitKeys returns the key of the exit address of p and, for an External proxy, the key of its endpoint
// and credentials. Either can be zero. A rotating proxy has neither, because its exits get no cooldowns.
func (p *Proxy) ExitKeys() (keys [2]ExitKey) {
	if p.Rotating != nil {
		return keys
	}
	if address := p.Exit(); address != "" {
		keys[0] = ExitKey{p.Key.Namespace, address}
	}

	if p.Mode == v1alpha1.ModeExternal && !p.CredentialsMissing {
		keys[1] = ExitKey{p.Key.Namespace, p.loginHash()}
	}
	return keys
}

// loginHash returns a hash of the endpoint and the credentials. Stores hold it, so it must not change.
func (p *Proxy) loginHash() string {
	text := append(make([]byte, 0, 256), p.Endpoint.Scheme+"://"+strings.ToLower(p.Endpoint.Address())...)
	if c := p.Credentials; c != nil { // vendors select the exit by user name or password
		text = append(text, " "+c.Username+":"+c.Password...)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}
