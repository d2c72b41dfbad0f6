// Package through holds the ways in which epx itself connects through the gateway.
package through

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func authorization(username, password string) string {
	return "Proxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(username+":"+password)) + "\r\n"
}

// ConnectRequest returns the request for a tunnel to a valid host:port. user can be nil.
func ConnectRequest(address string, user *url.Userinfo) []byte {
	head := "CONNECT " + address + " HTTP/1.1\r\nHost: " + address + "\r\n"
	if user != nil {
		password, _ := user.Password()
		head += authorization(user.Username(), password)
	}
	return []byte(head + "\r\n")
}

// RejectedError is a response of the gateway other than success.
type RejectedError struct {
	Status int
	// Code is the reason phrase, such as not_ready.
	Code string
}

func (e *RejectedError) Error() string {
	return fmt.Sprintf("the gateway responded with %d %s", e.Status, e.Code)
}

// Rejection describes a response.
func Rejection(res *http.Response) *RejectedError {
	_, code, _ := strings.Cut(res.Status, " ")
	return &RejectedError{Status: res.StatusCode, Code: code}
}

// Check returns nil if the gateway has its view of the fleet and accepts the credentials. It uses
// no proxy and reaches no site. Errors: *RejectedError, and those of the connection.
func Check(ctx context.Context, dial DialFunc, c client.Credentials) error {
	conn, err := dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // nothing is buffered
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	// No proxy has this attribute, so a gateway that gets as far as picking one responds with
	// no_match. A principal with hosts does not get that far.
	user := url.UserPassword(c.Username+",wait=0,epx-check=none", c.Password.Reveal())
	if _, err := conn.Write(ConnectRequest(gatewayapi.CheckHost+":443", user)); err != nil {
		return err
	}

	res, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect}) //nolint:bodyclose // closed with conn
	if err != nil {
		return fmt.Errorf("no HTTP response from the gateway: %w", err)
	}
	if rejected := Rejection(res); rejected.Code != "no_match" && rejected.Code != "host_not_allowed" {
		return rejected
	}
	return nil
}
