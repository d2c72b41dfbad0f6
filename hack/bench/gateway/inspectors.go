package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

var mitmdump = flag.String("mitmdump", "mitmdump", "the `program` of mitmproxy")

// squidOpenSSL is where hack/install unpacks Debian's package of that name.
const squidOpenSSL = "/usr/local/lib/egress-proxies/squid-openssl"

// All inspecting programs get these two files. The first has the inspection CA with its key, under
// the name that mitmproxy expects. The second has the site's CA.
const inspectionCAFile, siteCAFile = "mitmproxy-ca.pem", "site-ca.pem"

// startInspectors starts the gateway, Squid and mitmproxy, and returns each with a client whose TLS
// it terminates. All of them sign with the same P-256 CA, and verify the site's certificate.
func (s step) startInspectors(ctx context.Context, row string) ([]*program, error) {
	gateway, err := s.startProfiledGateway(ctx, "gateway", row)
	squid, squidErr := s.startBumpingSquid(ctx)
	mitmproxy, mitmproxyErr := s.startMitmproxyWith(ctx, "--no-http2")
	return []*program{gateway, squid, mitmproxy}, errors.Join(err, squidErr, mitmproxyErr)
}

func (s step) launchInspector(ctx context.Context, name, path string, args func(address string) ([]string, error)) (*program, error) {
	err := errors.Join(os.WriteFile(s.sandbox.File(inspectionCAFile), s.inspectionCA, 0o600), os.WriteFile(s.sandbox.File(siteCAFile), s.siteCA, 0o600))
	if err != nil {
		return nil, err
	}

	c := client{site: s.tlsSite, siteCertificate: s.siteCertificate, authorization: harness.ProxyAuthorization("default,inspect", s.password)}
	p, err := launchFor(ctx, s.sandbox, c, path, args, s.env...)
	if err != nil {
		return nil, err
	}
	p.Name = name
	return p, nil
}

func (s step) startInspectingGatewayAs(ctx context.Context, name, path string, firstArgs ...string) (*program, error) {
	return s.launchInspector(ctx, name, path, func(address string) ([]string, error) {
		return slices.Concat(firstArgs, s.gatewayArgs(address), []string{"--site-ca-file", s.sandbox.File(siteCAFile)}), nil
	})
}

func (s step) startBumpingSquid(ctx context.Context) (*program, error) {
	found, _ := filepath.Glob(squidOpenSSL + "/usr/sbin/squid*") // Newer releases call it squid-openssl.
	if len(found) == 0 {
		return nil, errors.New("squid-openssl is missing; hack/install bench installs it")
	}

	return s.launchInspector(ctx, "squid", found[0], func(address string) ([]string, error) {
		config := fmt.Sprintf(squidConfig, address+" ssl-bump tls-cert="+s.sandbox.File(inspectionCAFile)) +
			// Without the first step, Squid opens a new connection to the site for each request.
			"acl hello at_step SslBump1\nssl_bump peek hello\nssl_bump bump all\n" +
			"sslcrtd_program " + squidOpenSSL + "/usr/lib/squid/security_file_certgen\n" +
			"tls_outgoing_options cafile=" + s.sandbox.File(siteCAFile) + "\n"
		return s.configure("squid", config, squidPeer, squidArgs()...)
	})
}

// startMitmproxyWith uses one of the upstream proxies, because mitmproxy takes only one.
func (s step) startMitmproxyWith(ctx context.Context, versionFlag string) (*program, error) {
	return s.launchInspector(ctx, "mitmproxy", *mitmdump, func(address string) ([]string, error) {
		host, port, err := net.SplitHostPort(address)
		return slices.Concat(
			[]string{"--quiet", "--listen-host", host, "--listen-port", port, "--mode", "upstream:http://" + s.upstreams[0], versionFlag},
			[]string{"--set", "confdir=" + s.sandbox.Dir, "--set", "ssl_verify_upstream_trusted_ca=" + s.sandbox.File(siteCAFile)},
		), err
	})
}
