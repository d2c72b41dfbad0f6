package server

import (
	"encoding/json/v2"
	"errors"
	"net"
	"net/http"
	"net/netip"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
)

// maxSignBytes bounds the body of a signing request. It is many times the size of a public key.
const maxSignBytes = 4 << 10

// InspectionOptions configure the CA with which gateways inspect HTTPS.
type InspectionOptions struct {
	// Authority returns the current CA, and must not block. The function is nil if there is no CA.
	Authority func() *authority.Authority
	// AllowHTTP lets gateways on other hosts get an intermediate CA certificate over plain HTTP.
	AllowHTTP bool
}

func (o *InspectionOptions) authorityID() string {
	if o.Authority == nil {
		return ""
	}
	return o.Authority().ID()
}

func (o *InspectionOptions) caCertificate() string {
	if o.Authority == nil {
		return ""
	}
	return string(o.Authority().PEM())
}

// sign issues an intermediate CA certificate for a gateway's key. That certificate can impersonate
// any site to crawlers, so an attacker on the network must be able neither to read the gateway's
// token nor to replace the key.
func (g *gatewayProtocol) sign(x *exchange, r *http.Request, gateway string) {
	o := g.o.Inspection
	if o.Authority == nil {
		x.fail(notFound("this operator has no CA; set --inspect-ca-cert-file and --inspect-ca-key-file"))
		return
	}
	if !o.AllowHTTP && !connlimit.Of(r).Encrypted() && !fromThisHost(r) {
		x.fail(invalid("the operator signs intermediates only over HTTPS or loopback; give the gateway an https --api, or the operator --inspect-allow-http"))
		return
	}

	var in gatewayapi.SignRequest
	if json.UnmarshalRead(http.MaxBytesReader(x.ResponseWriter, r.Body, maxSignBytes), &in) != nil {
		x.fail(invalid("the body is not a valid message of at most %d bytes", maxSignBytes))
		return
	}

	chain, err := o.Authority().Sign(in.PublicKey, g.o.Clock.Now())
	switch {
	case errors.Is(err, authority.ErrPublicKey):
		x.fail(invalid("publicKey %v", err))
	case err != nil:
		x.fail(&apiError{http.StatusInternalServerError, "internal", "--inspect-ca-cert-file: " + err.Error()})
	default:
		g.o.Log.Info("signed an intermediate for inspection", "gateway", gateway, "client", r.RemoteAddr)
		x.json(http.StatusOK, gatewayapi.SignResponse{Chain: chain})
	}
}

// fromThisHost reports whether a request has crossed no network. A connection from one of the host's
// addresses to the same address uses the loopback interface too, as with epx up --api-listen.
func fromThisHost(r *http.Request) bool {
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return remote.Addr().IsLoopback() || local.AddrPort().Addr().Unmap() == remote.Addr().Unmap()
}
