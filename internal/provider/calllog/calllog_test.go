package calllog_test

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// rejecting is a provider whose backend rejects every Create with the given text.
type rejecting struct {
	provider.Provider
	text string
}

func (r rejecting) Create(ctx context.Context, _ provider.CreateRequest, _ provider.Ref) error {
	return errors.New(calllog.Redact(ctx, r.text))
}

func TestCreateHidesTheSecretsOfTheRequest(t *testing.T) {
	const line = "sentinelKeyLineOneOfTwo"
	const key = "-----BEGIN TEST KEY-----\n" + line + "\nsentinelKeyLineTwoOfTwo\n-----END TEST KEY-----\n"
	req := provider.CreateRequest{
		Credentials: &provider.Credentials{Username: "user", Password: "sentinel-password"},
		CloudInit:   "#cloud-config sentinel-document",
		TLS:         &provider.KeyPair{Key: key},
	}

	for what, quoted := range map[string]string{
		"the password":      req.Credentials.Password,
		"the cloud-init":    req.CloudInit,
		"the key":           key,
		"a line of the key": line,
		"the key in base64": base64.RawStdEncoding.EncodeToString([]byte(key)),
	} {
		p := calllog.Wrap(rejecting{text: "invalid value '" + quoted + "'"}, "fake", "exits")
		err := p.Create(t.Context(), req, provider.Ref{})
		if err == nil || !strings.HasSuffix(err.Error(), "invalid value '…'") {
			t.Errorf("%s is not hidden: %v", what, err)
		}
	}
}
