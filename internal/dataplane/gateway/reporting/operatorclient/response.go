package operatorclient

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// mismatchError says that the gateway or the operator is too old for the other, and which of them
// to upgrade.
type mismatchError struct{ message string }

func (e *mismatchError) Error() string { return e.message }

var errOldOperator = &mismatchError{fmt.Sprintf(
	"the operator has not stated a protocol number of at least %d; upgrade the operator", gatewayapi.LowestOperator)}

// checkResponse returns nil if resp is a success from an operator with which the gateway can work.
// Otherwise it may read the body.
func checkResponse(resp *http.Response) error {
	protocol, _ := strconv.Atoi(resp.Header.Get(gatewayapi.ProtocolHeader)) // 0 if there is no number
	switch {
	case resp.StatusCode == http.StatusOK && protocol >= gatewayapi.LowestOperator:
		return nil
	case resp.StatusCode == http.StatusOK:
		return errOldOperator
	case resp.StatusCode == http.StatusUnauthorized:
		return errors.New("the operator rejected GATEWAY_TOKEN; it must be the same for both")
	}

	var problem struct {
		Code    string `json:"error"`
		Message string `json:"message"`
	}
	_ = json.UnmarshalRead(io.LimitReader(resp.Body, 1024), &problem)
	if problem.Code == gatewayapi.CodeMismatch {
		return &mismatchError{problem.Message}
	}
	return fmt.Errorf("the operator responded with status %d: %s", resp.StatusCode, problem.Message)
}
