package server

import (
	_ "embed"
	"net/http"
)

const openapiPath = "/openapi.json"

// contract is the OpenAPI 3.1 description of the API. It is written by hand, before the code, and
// the tests check every response against it.
//
//go:embed openapi.json
var contract []byte

func getContract(x *exchange, _ *http.Request) {
	x.encoded(http.StatusOK, contract)
}
