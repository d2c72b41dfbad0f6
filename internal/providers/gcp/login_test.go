package gcp_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	gcloudFile  = "application_default_credentials.json"
	loginRemedy = "run gcloud auth application-default login"
)

func rejectGrant(rw http.ResponseWriter) {
	rw.Header().Set("Content-Type", "application/json")
	rw.WriteHeader(http.StatusBadRequest)
	fmt.Fprint(rw, `{"error": "invalid_grant", "error_description": "sentinel"}`)
}

func grant(rw http.ResponseWriter) {
	rw.Header().Set("Content-Type", "application/json")
	fmt.Fprint(rw, `{"access_token": "granted", "token_type": "Bearer", "expires_in": 3600}`)
}

// logIn writes a user's login, whose token endpoint is a server that calls respond.
func (w *guarded) logIn(t *testing.T, respond func(http.ResponseWriter)) {
	tokens := serve(t, http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { respond(rw) }))
	w.write(fmt.Appendf(nil,
		`{"type": "authorized_user", "client_id": "a", "client_secret": "sentinel", "refresh_token": "sentinel", "token_uri": %q}`,
		tokens))
}

// reopen replaces the provider with one that has this credentialsFile.
func (w *guarded) reopen(t *testing.T, file string) {
	p, err := w.open(entry, owner,
		fmt.Sprintf("project: project-a\nendpoint: %s\ncredentialsFile: %q\n", w.front, file))
	must(w.t, err)
	t.Cleanup(func() { _ = p.Close() })
	w.p = p
}

func TestLogin_AnExpiredLoginNamesTheRemedyAndANewLoginWorks(t *testing.T) {
	for name, remedy := range map[string]string{
		gcloudFile: loginRemedy, "copy": "GOOGLE_APPLICATION_CREDENTIALS set to that file",
	} {
		t.Run(name, func(t *testing.T) {
			w := newGuarded(t)
			w.file = filepath.Join(t.TempDir(), name)
			w.reopen(t, w.file)
			w.logIn(t, rejectGrant)
			expect(t, "Get", w.get(), provider.ErrDenied, "", "invalid_grant", loginRemedy, remedy)
			if text := w.p.Check(t.Context())[0].Message; !strings.HasSuffix(text, remedy) ||
				strings.Contains(text, "sentinel") {
				t.Errorf("the check says %q, want the remedy and no secret", text)
			}

			w.logIn(t, grant)
			must(w.t, w.get())
			w.emulator.Deny("authError")
			expect(t, "Get with a revoked access token", w.get(), provider.ErrDenied, "", "401", remedy)
		})
	}
}

func TestLogin_AWorkforceLoginWorksAndNamesItsRemedyOnceItHasExpired(t *testing.T) {
	w := newGuarded(t)
	logIn := func(respond func(http.ResponseWriter)) {
		tokens := serve(t, http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { respond(rw) }))
		w.write(fmt.Appendf(nil, `{"type": "external_account_authorized_user", "client_id": "a", "client_secret": "sentinel", "refresh_token": "sentinel",
			"audience": "//iam.googleapis.com/locations/global/workforcePools/a/providers/b", "token_url": %q}`, tokens))
	}
	logIn(rejectGrant)
	expect(t, "Get", w.get(), provider.ErrDenied, "", "invalid_grant", loginRemedy+" --login-config FILE")
	logIn(grant)
	must(w.t, w.get())
	if got := w.callers(); !slices.Equal(got, []string{"Bearer granted"}) {
		t.Errorf("the API has seen %q", got)
	}
}

func TestLogin_ARemovedLoginNamesTheRemedy(t *testing.T) {
	w := newGuarded(t)
	w.reopen(t, filepath.Join(t.TempDir(), gcloudFile))
	expect(t, "Get", w.get(), provider.ErrDenied, "", loginRemedy)
}

func TestDefaultCredentials_AreReadAgainAfterARejection(t *testing.T) {
	w := newGuarded(t)
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", w.file)
	t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(serve(t, http.NotFoundHandler()), "http://"))
	w.reopen(t, "")
	revoked := serve(t, http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { rejectGrant(rw) }))
	w.write(keyFile(w.t, "first", revoked))
	expect(t, "Get", w.get(), provider.ErrDenied, "", "the key or its account is no longer valid")
	w.write(w.key(t, "second"))
	must(w.t, w.get())
	if got := w.callers(); !slices.Equal(got, []string{"Bearer token-of-second"}) {
		t.Errorf("the API has seen %q", got)
	}
}
