package gcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"cloud.google.com/go/auth"
	"cloud.google.com/go/auth/credentials"
	"cloud.google.com/go/auth/httptransport"
	"cloud.google.com/go/compute/metadata"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

// scope is the OAuth scope of the access tokens. The identity's IAM roles decide what it may
// actually do.
const scope = "https://www.googleapis.com/auth/compute"

// maxCredentials bounds a credentials file, in bytes.
const maxCredentials = 64 << 10

// credentialsError means that there are no usable credentials. Its message never includes the
// content of the credentials.
type credentialsError struct{ err error }

func (e *credentialsError) Error() string { return "credentials: " + e.err.Error() }
func (e *credentialsError) Unwrap() error { return e.err }

// tokenError means that the token endpoint is temporarily unavailable.
type tokenError struct{ err error }

func (e *tokenError) Error() string { return "an access token cannot be obtained at the moment" }
func (e *tokenError) Unwrap() error { return e.err }

// authenticated is an http.RoundTripper that adds access tokens to requests. It loads the
// credentials on the first request and not earlier, because that can involve a call to the metadata
// server. It reloads them when their file changes, and after Google has rejected them, because the
// SDK reads application default credentials only once.
type authenticated struct {
	file string
	next http.RoundTripper

	mu   sync.Mutex
	seen os.FileInfo
	with *signer
}

// signer sends requests with the tokens of one set of credentials.
type signer struct {
	http.RoundTripper
	origin origin
}

// RoundTrip sends a request with an access token. It fails with a *credentialsError if there are no
// usable credentials.
func (a *authenticated) RoundTrip(r *http.Request) (*http.Response, error) {
	with, err := a.current()
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, &credentialsError{err}
	}

	resp, err := with.RoundTrip(r)
	if sent, ok := errors.AsType[*sentError](err); ok {
		return nil, sent.err
	}
	if err != nil {
		a.forget(with)
		return nil, noToken(err, with.origin)
	}
	if resp.StatusCode != http.StatusUnauthorized {
		return resp, nil
	}

	a.forget(with)
	if !with.origin.isLogin() {
		return resp, nil
	}

	// A login can end before its last access token expires.
	_ = resp.Body.Close()
	return nil, with.origin.rejected("401")
}

// forget makes the next request load the credentials again, unless another request has already
// replaced s.
func (a *authenticated) forget(s *signer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.with == s {
		a.with = nil
	}
}

// noToken classifies a failed token request as temporary (tokenError) or as rejected (credentialsError).
// The message omits the token endpoint's response, which can echo the credentials.
func noToken(err error, from origin) error {
	refused, ok := errors.AsType[*auth.Error](err)
	_, failedInTransport := errors.AsType[*url.Error](err) // It also wraps the errors of tokenTransport.
	if failedInTransport && !ok || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return &tokenError{err}
	}
	if ok && refused.Response != nil && isTemporary(refused.Response.StatusCode) {
		return &tokenError{err}
	}
	if failed, fromMetadata := errors.AsType[*metadata.Error](err); fromMetadata && isTemporary(failed.Code) {
		return &tokenError{err}
	}
	if ok && isInvalidGrant(refused.Body) {
		return from.rejected(invalidGrant)
	}
	if from.kind == attached {
		return &credentialsError{
			errors.New("this host got no token for an attached service account; attach an account with the scope cloud-platform"),
		}
	}
	return &credentialsError{errors.New("the token request was rejected")}
}

func isTemporary(status int) bool {
	return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests ||
		status >= http.StatusInternalServerError
}

// sending wraps the errors of the underlying transport in sentError, to tell them apart from
// failures to get a token.
type sending struct{ next http.RoundTripper }

type sentError struct{ err error }

func (e *sentError) Error() string { return e.err.Error() }
func (e *sentError) Unwrap() error { return e.err }

func (s sending) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := s.next.RoundTrip(r)
	if err != nil {
		return nil, &sentError{err}
	}
	return resp, nil
}

// CloseIdleConnections is called by http.Client.
func (a *authenticated) CloseIdleConnections() {
	if c, ok := a.next.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

func (a *authenticated) current() (*signer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	var now os.FileInfo
	if a.file != "" {
		info, err := os.Stat(a.file)
		if errors.Is(err, os.ErrNotExist) && isGcloudFile(a.file) {
			return nil, fmt.Errorf("gcloud has no login; run %s (credentialsFile: %w)", loginCommand, err)
		}
		if err != nil {
			return nil, fmt.Errorf("credentialsFile: %w", err)
		}
		now = info
	}

	if a.with != nil && unchanged(a.seen, now) {
		return a.with, nil
	}

	creds, err := a.find()
	if err != nil {
		return nil, err
	}

	client, err := httptransport.NewClient(&httptransport.Options{
		Credentials:      creds,
		BaseRoundTripper: sending{a.next},
		DisableTelemetry: true,
	})
	if err != nil {
		return nil, err
	}

	a.with = &signer{client.Transport, originOf(creds, a.file)}
	a.seen = now
	return a.with, nil
}

// unchanged reports whether two Stat results describe the same file with the same size and
// modification time, or are both nil.
func unchanged(before, now os.FileInfo) bool {
	if before == nil || now == nil {
		return before == now
	}
	return os.SameFile(before, now) && before.ModTime().Equal(now.ModTime()) && before.Size() == now.Size()
}

// tokenTimeout limits one token request, because other API calls may be waiting for the same token.
const tokenTimeout = 30 * time.Second

// find loads the configured credentials file or, if there is none, the application default credentials.
func (a *authenticated) find() (*auth.Credentials, error) {
	opts := &credentials.DetectOptions{
		Scopes: []string{scope},
		Client: &http.Client{Transport: tokenTransport{a.next}, Timeout: tokenTimeout},
	}
	if a.file == "" {
		creds, err := credentials.DetectDefault(opts)
		if err != nil {
			return nil, errors.New("no application default credentials were found; attach a service account to this host, or run " +
				loginCommand)
		}
		if creds.JSON() == nil {
			// For an attached account, the SDK would first ask the metadata server for the universe
			// domain, and give up after one second. Only the default domain is supported anyway.
			return auth.NewCredentials(&auth.CredentialsOptions{TokenProvider: creds}), nil
		}
		return creds, nil
	}

	data, err := filewatch.Read(a.file, maxCredentials)
	if err != nil {
		return nil, fmt.Errorf("credentialsFile: %w", err)
	}

	var head struct {
		Type     credentials.CredType `json:"type"`
		TokenURL string               `json:"token_uri"`
	}
	if json.Unmarshal(data, &head) != nil {
		return nil, errors.New("credentialsFile: not JSON")
	}

	switch head.Type {
	case credentials.AuthorizedUser:
		opts.TokenURL = head.TokenURL // The SDK reads this field only from a key.
	case credentials.ServiceAccount, credentials.ExternalAccount,
		credentials.ExternalAccountAuthorizedUser, credentials.ImpersonatedServiceAccount:
	default:
		return nil, fmt.Errorf("credentialsFile: type %q is not one of service_account, external_account, impersonated_service_account, "+
			"authorized_user, external_account_authorized_user", head.Type)
	}

	creds, err := credentials.NewCredentialsFromJSON(head.Type, data, opts)
	if err != nil {
		return nil, fmt.Errorf("credentialsFile: it is not a valid %s", head.Type)
	}
	return creds, nil
}
