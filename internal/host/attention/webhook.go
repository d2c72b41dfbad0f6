package attention

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/net/http/httpproxy"
	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	// queueLength bounds the messages that wait for a receiver.
	queueLength = 100
	postTimeout = 15 * time.Second
	// triesOfSend are spread over five seconds.
	triesOfSend = 3
	// noticePause is the time from a lost message until lostNotice is posted.
	noticePause = 5 * time.Minute
)

// Greeting is the message that tests a new URL.
const Greeting = "Notifications work: what needs attention will be posted here"

// lostNotice tests a receiver that has failed, and tells its readers what they have missed.
const lostNotice = "Earlier notifications were not delivered; epx status shows what needs attention now"

// Webhook posts messages in their order. No error shows its URL.
type Webhook struct {
	url    *url.URL
	client *http.Client
	queue  chan string
	// retries spreads the tries of one message over about five minutes.
	retries wait.Backoff
}

// NewWebhook returns a Webhook that posts nothing until Run is called. Its error continues a
// sentence about the URL.
func NewWebhook(target string) (*Webhook, error) {
	u, err := url.Parse(target)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("must be a URL that begins with https:// or http://")
	}

	// A redirect would turn the POST into a GET, and lose the message without an error.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &http.Client{Timeout: postTimeout, CheckRedirect: stay, Transport: presentTransport()}
	return &Webhook{
		url: u, client: client, queue: make(chan string, queueLength),
		retries: wait.Backoff{Duration: time.Second, Factor: 4, Steps: 6},
	}, nil
}

// presentTransport uses the proxy and the root certificates that the environment names now. epx run
// later points those variables at a gateway, which has stopped by the time of the post.
func presentTransport() *http.Transport {
	proxyFor := httpproxy.FromEnvironment().ProxyFunc()
	roots, _ := x509.SystemCertPool() // Without them, the post fails with its own error.
	return &http.Transport{
		Proxy:             func(r *http.Request) (*url.URL, error) { return proxyFor(r.URL) },
		TLSClientConfig:   &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
	}
}

// Digest identifies the URL without revealing it.
func (w *Webhook) Digest() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(w.url.String()))) }

// Post queues a message, and never blocks.
func (w *Webhook) Post(text string) error {
	select {
	case w.queue <- text:
		return nil
	default:
		return fmt.Errorf("%d earlier ones are waiting", queueLength)
	}
}

// Run posts until ctx ends, and names the host sender in each message. It calls report with an
// error when the first try of a message fails and when it gives the message up, and with nil when
// the receiver has accepted it.
func (w *Webhook) Run(ctx context.Context, sender string, report func(error)) {
	var noticeDue <-chan time.Time
	for {
		var text string
		select {
		case <-ctx.Done():
			return
		case text = <-w.queue:
		case <-noticeDue:
			text = lostNotice
		}

		err := w.deliver(ctx, signed(text, sender), report)
		if ctx.Err() != nil {
			return
		}

		report(err)
		if err != nil {
			noticeDue = time.After(noticePause)
		}
	}
}

// Send posts one message without Run, and blocks for up to half a minute. sender is as in Run.
func (w *Webhook) Send(ctx context.Context, sender, text string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*postTimeout)
	defer cancel()
	brief := *w
	brief.retries.Steps = triesOfSend
	return brief.deliver(ctx, signed(text, sender), func(error) {})
}

func signed(text, sender string) string { return fmt.Sprintf("%s (epx on %s)", text, sender) }

// rejectedError is the status of a response that is no success.
type rejectedError int

func (e rejectedError) Error() string { return fmt.Sprint("the receiver responded with ", int(e)) }

func (w *Webhook) deliver(ctx context.Context, text string, failed func(error)) (last error) {
	_ = wait.ExponentialBackoffWithContext(ctx, w.retries, func(ctx context.Context) (bool, error) {
		first := last == nil
		last = w.send(ctx, text)
		status, rejected := errors.AsType[rejectedError](last)
		done := last == nil ||
			rejected && status < http.StatusInternalServerError && status != http.StatusTooManyRequests
		if first && !done && ctx.Err() == nil {
			failed(fmt.Errorf("%w; it is tried again for five minutes", last))
		}
		return done, nil
	})
	return last
}

func (w *Webhook) send(ctx context.Context, text string) error {
	body, err := json.Marshal(bodyFor(w.url, text))
	if err != nil {
		return err
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url.String(), bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is invalid")
	}

	req.Header.Set("Content-Type", "application/json")
	res, err := w.client.Do(req)
	if err != nil {
		return withoutURL(err)
	}

	_ = res.Body.Close()
	if res.StatusCode/100 != 2 {
		return rejectedError(res.StatusCode)
	}
	return nil
}

// withoutURL also leaves out the host, which some services make the secret, and the receiver's own text.
func withoutURL(err error) error {
	if _, unresolved := errors.AsType[*net.DNSError](err); unresolved {
		return errors.New("the receiver's name cannot be resolved")
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return errors.New("the receiver did not respond in time")
	}
	if failure, ok := errors.AsType[*net.OpError](err); ok {
		return failure.Err
	}
	return errors.New("the receiver closed the connection, has an untrusted certificate, or does not speak HTTP")
}
