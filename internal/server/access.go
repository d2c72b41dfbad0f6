package server

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

type accessView struct {
	URL           string `json:"url,omitzero"`
	Username      string `json:"username"`
	Password      string `json:"password"`
	CACertificate string `json:"caCertificate,omitzero"`
}

func (s *Server) getAccess(x *exchange, r *http.Request) {
	if !s.servesGateways() {
		x.fail(noGateway())
		return
	}
	hash, _ := bearerHash(r.Header.Values("Authorization"))
	x.json(http.StatusOK, accessView{
		URL: s.o.Gateway.URL, Username: x.principal.Name, Password: s.gatewayPassword(hash), CACertificate: s.o.Inspection.caCertificate(),
	})
}

// gatewayPassword derives the password of an API token. Browsers can leak it to sites, so it is keyed with a secret: it neither
// opens the API nor lets anyone test guesses of the token.
func (s *Server) gatewayPassword(tokenHash [sha256.Size]byte) string {
	mac := hmac.New(sha256.New, []byte(s.o.Gateway.Token))
	mac.Write([]byte("gateway password"))
	mac.Write(tokenHash[:])
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// logins returns what gateways need to check the password of each token, in a fixed order. A gateway that does not enforce hosts
// gets no principal that has them.
func (s *Server) logins(enforcesHosts bool) (logins []gatewayapi.Login) {
	add := func(hash [sha256.Size]byte, p Principal) {
		if p.Hosts != nil && !enforcesHosts {
			return
		}
		logins = append(logins, gatewayapi.Login{
			Digest:    sha256.Sum256([]byte(s.gatewayPassword(hash))),
			Principal: gatewayapi.Principal{Name: p.Name, Filter: gatewayapi.Filter{Namespaces: p.Namespaces, Selector: p.Selector}},
			Hosts:     p.Hosts,
		})
	}
	if s.auth.set {
		add(s.auth.hash, Principal{Name: DefaultPrincipal})
	}
	if s.auth.tokens != nil {
		for hash, p := range s.auth.tokens.All() {
			add(hash, p)
		}
	}
	slices.SortFunc(logins, func(a, b gatewayapi.Login) int { return bytes.Compare(a.Digest[:], b.Digest[:]) })
	return logins
}
