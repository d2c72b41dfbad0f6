package server

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// gatewayPassword derives the gateway password of an API token. Browsers can leak the password to
// sites, so it is an HMAC with a secret key. It neither gives access to the API nor lets anyone
// test guesses of the token.
func gatewayPassword(gatewayToken string, tokenHash [sha256.Size]byte) string {
	mac := hmac.New(sha256.New, []byte(gatewayToken))
	mac.Write([]byte("gateway password"))
	mac.Write(tokenHash[:])
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// GatewayPassword returns the password that /v1/access gives to the holder of an API token.
func GatewayPassword(gatewayToken, token string) string {
	return gatewayPassword(gatewayToken, sha256.Sum256([]byte(token)))
}

// logins returns what gateways need to check the password of each token, in a fixed order.
func (g *gatewayProtocol) logins() (logins []gatewayapi.Login) {
	add := func(hash [sha256.Size]byte, p Principal) {
		for _, gatewayToken := range g.o.Gateway.tokens() {
			logins = append(logins, gatewayapi.Login{
				Digest: sha256.Sum256([]byte(gatewayPassword(gatewayToken, hash))),
				Principal: gatewayapi.Principal{
					Name:   p.Name,
					Filter: gatewayapi.Filter{Namespaces: p.Namespaces, Selector: p.Selector},
				},
				Hosts: p.Hosts,
			})
		}
	}

	if g.auth.set {
		add(g.auth.hash, Principal{Name: DefaultPrincipal})
	}
	if g.auth.tokens != nil {
		for hash, p := range g.auth.tokens.All() {
			add(hash, p)
		}
	}

	slices.SortFunc(logins, func(a, b gatewayapi.Login) int { return bytes.Compare(a.Digest[:], b.Digest[:]) })
	return logins
}
