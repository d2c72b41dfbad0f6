package valkey

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// Config says how to reach a server.
type Config struct {
	// Addresses holds the address of the server, or the addresses of the Sentinels if Sentinel is
	// set.
	Addresses []string
	// Sentinel is the name under which the Sentinels know the primary.
	Sentinel string
	Database int
	Username string
	TLS      bool

	// Roots are the CAs that verify the server's certificate. Nil stands for the system's roots.
	Roots *x509.CertPool
	// Password returns the password, and is called for each new connection. It can be nil.
	Password func() (string, error)
}

// ParseURL reads valkey://[user@]host[:port][,host[:port]…][/database][?sentinel=name]. The scheme
// valkeys selects TLS, and redis and rediss are synonyms. Its errors do not repeat the text, which
// may contain a password.
func ParseURL(text string) (c Config, _ error) {
	scheme, rest, _ := strings.Cut(text, "://")
	if c.TLS = scheme == "valkeys" || scheme == "rediss"; !c.TLS && scheme != "valkey" && scheme != "redis" {
		return c, errors.New("must be memory, file:///path, valkey://host:port or valkeys://host:port")
	}

	if at := strings.LastIndex(rest, "@"); at >= 0 {
		if c.Username, rest = rest[:at], rest[at+1:]; strings.Contains(c.Username, ":") {
			return c, errors.New("must not contain a password; use LEASE_STORE_PASSWORD or --lease-store-password-file")
		}
	}

	rest, rawQuery, _ := strings.Cut(rest, "?")
	query, err := url.ParseQuery(rawQuery)
	if c.Sentinel = query.Get("sentinel"); err != nil || rawQuery != "" && (len(query) > 1 || c.Sentinel == "") {
		return c, errors.New("the only parameter is sentinel=NAME")
	}

	hosts, database, _ := strings.Cut(rest, "/")
	if c.Database, err = strconv.Atoi(cmp.Or(database, "0")); err != nil || c.Database < 0 {
		return c, errors.New("the path must be a database number")
	}

	for host := range strings.SplitSeq(hosts, ",") {
		address, ok := withPort(host, c.Sentinel != "")
		if !ok {
			return c, errors.New("each address must be host or host:port")
		}
		c.Addresses = append(c.Addresses, address)
	}

	if len(c.Addresses) > 1 && c.Sentinel == "" {
		return c, errors.New("several addresses require ?sentinel=NAME; cluster mode is not supported")
	}
	return c, nil
}

func withPort(host string, sentinel bool) (address string, ok bool) {
	u, err := url.Parse("//" + host)
	if err != nil || u.Host != host || u.Hostname() == "" ||
		strings.Contains(u.Hostname(), ":") != strings.HasPrefix(host, "[") {
		return "", false
	}

	port := "6379"
	if sentinel {
		port = "26379"
	}

	port = cmp.Or(u.Port(), port)
	n, err := strconv.ParseUint(port, 10, 16)
	return net.JoinHostPort(u.Hostname(), port), err == nil && n > 0
}

// Disable the client library's logging. It would write its own lines to standard error, and the
// lease ledger already logs every failure.
func init() { logging.Disable() } //nolint:gochecknoinits // the logger is a global of the library, which reads it without a lock

// requestTimeout bounds a request whose context has no earlier deadline, such as each of the many
// requests that Load makes.
const requestTimeout = 10 * time.Second

// sentinelTimeout bounds the search for the primary. That search waits for every Sentinel, so the
// first request fails after this time if one of them is silent. The next request uses a Sentinel
// that has responded.
const sentinelTimeout = 3 * time.Second

// client returns a Valkey client that does not retry, because the lease ledger retries by itself.
func (c Config) client() *redis.Client {
	var secure *tls.Config
	if c.TLS {
		secure = &tls.Config{RootCAs: c.Roots, MinVersion: tls.VersionTLS12}
	}

	credentials := func(context.Context) (username, password string, err error) {
		if c.Password != nil {
			password, err = c.Password()
		}
		return c.Username, password, err
	}
	if c.Sentinel == "" {
		return redis.NewClient(&redis.Options{
			Addr: c.Addresses[0], DB: c.Database, CredentialsProviderContext: credentials, TLSConfig: secure,
			MaxRetries: -1, DialerRetries: 1, ReadTimeout: requestTimeout,
			ContextTimeoutEnabled: true, PoolSize: 2, DisableIdentity: true,
			MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		})
	}

	// A Sentinel that requires no password ignores the one that is sent. If the password file
	// cannot be read, the connection to the primary reports that error.
	_, password, _ := credentials(context.Background())
	return redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: c.Sentinel, SentinelAddrs: c.Addresses, SentinelPassword: password,
		DB: c.Database, CredentialsProviderContext: credentials, TLSConfig: secure,
		MaxRetries: -1, DialerRetries: 1, DialTimeout: sentinelTimeout, ReadTimeout: requestTimeout,
		ContextTimeoutEnabled: true, PoolSize: 2, DisableIdentity: true,
	})
}
