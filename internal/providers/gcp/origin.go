package gcp

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"cloud.google.com/go/auth"
	"cloud.google.com/go/auth/credentials"
)

const (
	loginCommand = "gcloud auth application-default login"
	// invalidGrant is the OAuth error code for a login or a key that is no longer valid.
	invalidGrant = "invalid_grant"
	// attached is the kind of the credentials that the metadata server provides.
	attached credentials.CredType = ""
)

// origin says where credentials come from, which decides how the user can renew them.
type origin struct {
	kind credentials.CredType
	// file is empty for application default credentials.
	file string
}

func originOf(creds *auth.Credentials, file string) origin {
	var head struct {
		Type credentials.CredType `json:"type"`
	}
	_ = json.Unmarshal(creds.JSON(), &head) // An attached account has no JSON.
	return origin{head.Type, file}
}

// isLogin reports whether the credentials are of a kind that gcloud writes when a user logs in.
func (o origin) isLogin() bool {
	return o.kind == credentials.AuthorizedUser || o.kind == credentials.ExternalAccountAuthorizedUser ||
		o.kind == credentials.ImpersonatedServiceAccount
}

// rejected returns an error with the remedy for credentials that Google has rejected with code.
func (o origin) rejected(code string) error {
	if !o.isLogin() {
		return &credentialsError{fmt.Errorf("the key or its account is no longer valid, or this host's clock is wrong (%s); "+
			"replace credentialsFile, or repeat epx create provider with new credentials", code)}
	}

	remedy := loginCommand
	if o.kind == credentials.ImpersonatedServiceAccount {
		remedy += " --impersonate-service-account ACCOUNT"
	}
	if o.kind == credentials.ExternalAccountAuthorizedUser {
		remedy += " --login-config FILE"
	}
	if o.file != "" && !isGcloudFile(o.file) {
		remedy += ", and then copy its file to credentialsFile, or repeat epx create provider with GOOGLE_APPLICATION_CREDENTIALS set to that file"
	}
	return &credentialsError{fmt.Errorf("the Google login has expired or was revoked (%s); run %s", code, remedy)}
}

// isGcloudFile reports whether path has the name of the file that each login replaces.
func isGcloudFile(path string) bool {
	return filepath.Base(path) == "application_default_credentials.json"
}

func isInvalidGrant(body []byte) bool {
	var response struct {
		Error string `json:"error"`
	}
	return json.Unmarshal(body, &response) == nil && response.Error == invalidGrant
}
