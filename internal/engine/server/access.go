package server

import "net/http"

type accessView struct {
	URL           string `json:"url,omitzero"`
	Username      string `json:"username"`
	Password      string `json:"password"`
	CACertificate string `json:"caCertificate,omitzero"`
	Observer      bool   `json:"observer,omitzero"`
}

func (s *publicAPI) getAccess(x *exchange, r *http.Request) {
	if !s.o.servesGateways() {
		x.fail(noGateway())
		return
	}

	hash, _ := bearerHash(r.Header.Values("Authorization"))
	x.json(http.StatusOK, accessView{
		URL: s.o.Gateway.URL, Username: x.principal.Name, Password: gatewayPassword(s.o.Gateway.Token, hash),
		CACertificate: s.o.Inspection.caCertificate(), Observer: x.principal.Observer,
	})
}
