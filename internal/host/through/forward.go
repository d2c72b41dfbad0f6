package through

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"time"
)

const (
	maxHeadBytes = 64 << 10
	headTimeout  = time.Minute
	// slowDial is from when on a dial ends if its client has left. A client that only closes its
	// sending half seems to leave at once.
	slowDial = time.Second
)

// DialFunc opens a connection to one fixed peer.
type DialFunc func(context.Context) (net.Conn, error)

// Forward passes each connection of l on to dial, until ctx ends. With user, it adds those
// credentials to the connection's HTTP proxy request. Without, it passes all bytes unchanged.
// failed is told why a peer could not be reached.
func Forward(ctx context.Context, l net.Listener, dial DialFunc, user *url.Userinfo, failed func(error)) error {
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}

		go func() {
			defer conn.Close() //nolint:errcheck // nothing is buffered
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			if err := forward(ctx, conn, dial, user); err != nil {
				failed(err)
			}
		}()
	}
}

func forward(ctx context.Context, conn net.Conn, dial DialFunc, user *url.Userinfo) error {
	unread := bufio.NewReader(conn)
	from := io.Reader(unread)
	if user != nil {
		_ = conn.SetReadDeadline(time.Now().Add(headTimeout))
		limited := &io.LimitedReader{R: conn, N: maxHeadBytes}
		buffered := bufio.NewReader(limited)
		head, err := withCredentials(buffered, user)
		if err != nil {
			fmt.Fprint(conn,
				"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\nThis port takes HTTP proxy requests.\n")
			return nil
		}

		_ = conn.SetReadDeadline(time.Time{})
		limited.N = 0
		from = io.MultiReader(strings.NewReader(head), buffered, unread)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopWatching := watchClient(conn, unread, cancel)
	peer, err := dial(ctx)
	stopWatching()
	if err != nil {
		if user != nil {
			fmt.Fprint(conn,
				"HTTP/1.1 502 gateway_unreachable\r\nConnection: close\r\n\r\nepx forward cannot reach the gateway.\n")
		}
		return err
	}
	defer peer.Close() //nolint:errcheck // nothing is buffered
	go func() {
		_, err := io.Copy(peer, from)
		if half, ok := peer.(interface{ CloseWrite() error }); ok && err == nil {
			_ = half.CloseWrite()
		} else {
			_ = peer.Close()
		}
	}()
	_, _ = io.Copy(conn, peer)
	return nil
}

// watchClient calls left if the client closes conn during a slow dial. Otherwise a connection that
// is made too late would seem to have served it. What the client sends meanwhile stays in unread.
func watchClient(conn net.Conn, unread *bufio.Reader, left func()) (stop func()) {
	ended := make(chan struct{})
	timer := time.AfterFunc(slowDial, func() {
		defer close(ended)
		if _, err := unread.Peek(unread.Size()); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			left()
		}
	})
	return func() {
		if timer.Stop() {
			return
		}
		_ = conn.SetReadDeadline(time.Now())
		<-ended
		_ = conn.SetReadDeadline(time.Time{})
	}
}

// withCredentials reads the head of a request and returns it with user's credentials in place of any
// others. The order and case of the other fields stay, because sites fingerprint them. A plain request
// also asks to close the connection, because a second request on it would pass without credentials.
func withCredentials(r *bufio.Reader, user *url.Userinfo) (string, error) {
	if first, err := r.Peek(1); err != nil || first[0] < 'A' {
		// A SOCKS or TLS client would wait for a response forever.
		return "", errors.New("not an HTTP request")
	}

	var head strings.Builder
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return "", err
		}
		if strings.TrimRight(line, "\r\n") == "" {
			break
		}

		if name, _, _ := strings.Cut(line, ":"); !strings.EqualFold(name, "Proxy-Authorization") &&
			!strings.EqualFold(name, "Proxy-Connection") {
			head.WriteString(line)
		}
	}

	if !strings.HasPrefix(head.String(), "CONNECT ") {
		head.WriteString("Connection: close\r\n")
	}
	password, _ := user.Password()
	return head.String() + authorization(user.Username(), password) + "\r\n", nil
}
