package server

import (
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// mismatchLogInterval is the minimum time between two warnings about refused gateways, each of which
// calls several times a second.
const mismatchLogInterval = time.Minute

// protocolMismatch returns the refusal for a gateway that cannot work with this operator, or nil.
func protocolMismatch(gateway gatewayapi.Caller) *apiError {
	var message string
	switch {
	case gateway.Protocol < gatewayapi.LowestGateway:
		message = fmt.Sprintf("the gateway has protocol number %d, but the operator needs at least %d; upgrade the gateway",
			gateway.Protocol, gatewayapi.LowestGateway)
	case gatewayapi.Protocol < gateway.LowestOperator:
		message = fmt.Sprintf("the operator has protocol number %d, but the gateway needs at least %d; upgrade the operator",
			gatewayapi.Protocol, gateway.LowestOperator)
	default:
		return nil
	}
	return &apiError{http.StatusConflict, gatewayapi.CodeMismatch, message}
}

// mismatchLog warns about the gateways that protocolMismatch refuses.
type mismatchLog struct {
	o *Options

	mu sync.Mutex
	// logged is the time of the last warning.
	logged time.Time
}

func (l *mismatchLog) warn(address string, refusal *apiError) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if now := l.o.Clock.Now(); now.Sub(l.logged) >= mismatchLogInterval {
		l.logged = now
		l.o.Log.Info("WARNING: a gateway is refused because of its protocol number",
			"address", address, "reason", refusal.message)
	}
}
