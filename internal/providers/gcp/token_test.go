package gcp_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// A token endpoint that is temporarily unavailable is distinguished from one that rejects the
// credentials. The error never includes the endpoint's response.
func TestTokensThatAreNotGivenOut(t *testing.T) {
	answer := func(status int, body string) func(http.ResponseWriter) {
		return func(rw http.ResponseWriter) {
			rw.Header().Set("Content-Type", "application/json")
			rw.WriteHeader(status)
			_, _ = rw.Write([]byte(body))
		}
	}

	for _, tc := range []struct {
		reason string
		answer func(http.ResponseWriter)
		class  error
		why    string
	}{
		{
			"the key was revoked", answer(400, `{"error":"invalid_grant","error_description":"sentinel"}`),
			provider.ErrDenied, "",
		},
		{"not allowed", answer(401, `sentinel`), provider.ErrDenied, ""},
		{"a page", answer(200, `<html>sentinel</html>`), provider.ErrDenied, ""},
		{"500", answer(500, `sentinel`), provider.ErrTransient, provider.ReasonUnreachable},
		{"502", answer(502, `sentinel`), provider.ErrTransient, provider.ReasonUnreachable},
		{"503", answer(503, `sentinel`), provider.ErrTransient, provider.ReasonUnreachable},
		{"429", answer(429, `sentinel`), provider.ErrTransient, provider.ReasonUnreachable},
		{
			"a reset", func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
			provider.ErrTransient, provider.ReasonUnreachable,
		},
	} {
		t.Run(tc.reason, func(t *testing.T) {
			w := newGuarded(t)
			w.write(w.key(t, "first"))
			w.tokenErr = tc.answer
			err := w.get()
			expect(t, "Get", err, tc.class, tc.why)

			s := w.p.Check(t.Context())
			for _, text := range []string{err.Error(), s[0].Message} {
				if strings.Contains(text, "sentinel") || strings.Contains(text, "assertion") {
					t.Errorf("%q repeats what was said", text)
				}
			}

			if want := map[bool]string{
				true: provider.CheckUnauthorized, false: provider.CheckUnreachable,
			}[tc.class == provider.ErrDenied]; s[0].Reason != want {
				t.Errorf("the check says %+v, want %s", s, want)
			}

			w.mu.Lock()
			w.tokenErr = nil
			w.mu.Unlock()
			if err := w.get(); err != nil {
				t.Errorf("once tokens are given out again: %v", err)
			}
		})
	}
}

// The SDK reports these responses only in the text of an error.
func TestAnOutageOfImpersonationOrFederationIsNoRejection(t *testing.T) {
	for name, file := range map[string]string{
		"impersonation": `{"type": "impersonated_service_account", "service_account_impersonation_url": "FAILING/v1/projects/-/serviceAccounts/a@b.example:generateAccessToken",
			"source_credentials": KEY}`,
		"federation": `{"type": "external_account", "audience": "a", "subject_token_type": "urn:ietf:params:oauth:token-type:jwt", "token_url": "FAILING",
			"credential_source": {"url": "SUBJECT"}}`,
		"the source of a federated token": `{"type": "external_account", "audience": "a", "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
			"token_url": "SUBJECT", "credential_source": {"url": "FAILING"}}`,
	} {
		for status, class := range map[int]error{
			503: provider.ErrTransient, 429: provider.ErrTransient, 403: provider.ErrDenied,
		} {
			t.Run(fmt.Sprint(name, " ", status), func(t *testing.T) {
				w := newGuarded(t)
				failing := serve(t, http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
					http.Error(rw, "sentinel", status)
				}))
				granting := serve(t, http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { grant(rw) }))
				subject := serve(t,
					http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { fmt.Fprint(rw, "subject") }))
				w.write([]byte(strings.NewReplacer("FAILING", failing, "SUBJECT", subject,
					"KEY", string(keyFile(w.t, "source", granting))).Replace(file)))

				err := w.get()
				if !errors.Is(err, class) || !strings.Contains(err.Error(), "token") ||
					strings.Contains(err.Error(), "sentinel") {
					t.Errorf("got %v, want an error about the token of the class %v, without the response", err, class)
				}
			})
		}
	}
}

func TestAnOutageOfTheMetadataServerIsNoRejection(t *testing.T) {
	tier.Standard(t) // the SDK retries for some seconds
	w := newGuarded(t)
	server := serve(t, http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		rw.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir())
	t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(server, "http://"))
	w.reopen(t, "")
	expect(t, "Get", w.get(), provider.ErrTransient, provider.ReasonUnreachable)
}

func TestNobodyGivesOutTokens(t *testing.T) {
	w := newGuarded(t)
	s := httptest.NewServer(http.NotFoundHandler())
	w.tokens = s.URL
	s.Close()
	w.write(w.key(t, "first"))
	expect(t, "Get", w.get(), provider.ErrTransient, provider.ReasonUnreachable)
}

func TestWaitingForATokenEndsWithTheCall(t *testing.T) {
	w := newGuarded(t)
	release := make(chan struct{})
	t.Cleanup(func() { close(release) })

	w.tokenErr = func(http.ResponseWriter) { <-release }
	w.window.CallTimeout = 100 * time.Millisecond
	w.write(w.key(t, "first"))
	p, err := w.open(entry, owner, "project: project-a\nendpoint: "+w.emulator.URL+"\ncredentialsFile: "+w.file+"\n")
	must(w.t, err)
	t.Cleanup(func() { _ = p.Close() })

	eventually.Returns(t, "Get", func() { _, err = p.Get(t.Context(), w.ref(w.request(), 1)) })
	expect(t, "Get", err, provider.ErrTransient, "")
	eventually.Returns(t, "Check", func() {
		if s := p.Check(t.Context())[0]; s.Reason != provider.CheckTimeout {
			t.Errorf("the check says %+v", s)
		}
	})
}
