package aws

import (
	"context"
	"errors"
	"fmt"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// verified gives the SDK the credentials that the API has verified for the request.
type verified struct{}

func (verified) Retrieve(ctx context.Context) (awssdk.Credentials, error) {
	c := cloudvm.CredentialsFrom(ctx)
	return awssdk.Credentials{AccessKeyID: c.KeyID, SecretAccessKey: c.Secret, SessionToken: c.Token}, nil
}

func (d *driver) Credentials(ctx context.Context) (cloudvm.Credentials, error) {
	retrieve := d.fromChain
	if d.config.CredentialsFile != "" {
		retrieve = d.fromFile
	}
	c, err := retrieve(ctx)
	return cloudvm.Credentials{KeyID: c.AccessKeyID, Secret: c.SecretAccessKey, Token: c.SessionToken}, err
}

// fromFile never falls back to the chain, which could find the credentials of the node.
func (d *driver) fromFile(ctx context.Context) (awssdk.Credentials, error) {
	profile, err := config.LoadSharedConfigProfile(ctx, "default", func(o *config.LoadSharedConfigOptions) {
		o.CredentialsFiles, o.ConfigFiles = []string{d.config.CredentialsFile}, []string{}
	})
	if err != nil || !profile.Credentials.HasKeys() {
		// The SDK's error may quote the file.
		return awssdk.Credentials{},
			fmt.Errorf("%s must be readable and have aws_access_key_id and aws_secret_access_key under [default]",
				d.config.CredentialsFile)
	}
	return profile.Credentials, nil
}

func (d *driver) fromChain(ctx context.Context) (awssdk.Credentials, error) {
	d.mu.Lock()
	chain := d.chain
	d.mu.Unlock()
	if chain == nil {
		loaded, err := config.LoadDefaultConfig(ctx, config.WithRegion(d.config.Region),
			config.WithSharedConfigProfile(d.config.Profile))
		if err != nil {
			return awssdk.Credentials{}, err
		}

		chain = loaded.Credentials
		d.mu.Lock()
		d.chain = chain
		d.mu.Unlock()
	}

	keys, err := chain.Retrieve(ctx)
	if err != nil && d.config.Profile != "" {
		// The SDK's error may quote the output of a credential process.
		return keys,
			fmt.Errorf("the AWS profile %.64q has no valid credentials; log in again, for example with aws sso login",
				d.config.Profile)
	}
	return keys, err
}

// forgetChain makes the next request read the AWS files again. The SDK keeps the keys of a profile
// forever, even a session token that a new login has replaced.
func (d *driver) forgetChain() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.chain = nil
}

func (d *driver) Verify(ctx context.Context) error {
	out, err := send(ctx, d, "GetCallerIdentity", d.client.callerIdentity, &sts.GetCallerIdentityInput{})
	switch {
	case err != nil:
		return err
	case out.Account == nil:
		return errors.New("the response to GetCallerIdentity names no account")
	case *out.Account != d.config.Account:
		return cloudvm.WrongAccount("the credentials belong to account %.12s, not %s", *out.Account, d.config.Account)
	}
	return nil
}
