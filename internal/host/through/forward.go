package through

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/localpeer"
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

// Audience says for whom a port adds credentials.
type Audience int

const (
	// OwnUser is this process's user, root, and this process's descendants. Only Linux enforces it.
	OwnUser Audience = iota
	// AllUsers is everyone who can reach the port.
	AllUsers
	// OwnUserWithoutPassword is like OwnUser, for a client that sends no credentials. The bytes of all
	// other clients pass unchanged, so the gateway judges them.
	OwnUserWithoutPassword
)

// Forward passes each connection of l on to dial, until ctx ends. With user, it adds those
// credentials to the HTTP proxy requests of audience, and rejects all others. Without, it passes all
// bytes unchanged. failed is told why a peer could not be reached, or gets localpeer.ErrStranger.
func Forward(
	ctx context.Context, l net.Listener, dial DialFunc, user *url.Userinfo, audience Audience, failed func(error),
) error {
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
			if err := forward(ctx, conn, dial, user, audience); err != nil {
				failed(err)
			}
		}()
	}
}

func forward(ctx context.Context, conn net.Conn, dial DialFunc, user *url.Userinfo, audience Audience) error {
	unread := bufio.NewReader(conn)
	from := io.Reader(unread)
	if audience == OwnUserWithoutPassword {
		_ = conn.SetReadDeadline(time.Now().Add(headTimeout))
		from, user = vouch(conn, unread, user), nil
		_ = conn.SetReadDeadline(time.Time{})
	}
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
		if admitted, err := audience.admit(conn); !admitted {
			return err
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
	if _, err := io.Copy(conn, peer); err != nil {
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // The client then sees a reset, so a cut body does not look whole.
		}
	}
	return nil
}

// vouch returns all that a client sends. Its first request gains user's credentials if it has none,
// and if the client is part of OwnUser.
func vouch(conn net.Conn, unread *bufio.Reader, user *url.Userinfo) io.Reader {
	var sent bytes.Buffer
	buffered := bufio.NewReader(io.TeeReader(io.LimitReader(unread, maxHeadBytes), &sent))
	head, err := withCredentials(buffered, user)
	rest := sent.Len() - buffered.Buffered()

	hasOwn := bytes.Contains(bytes.ToLower(sent.Bytes()[:rest]), []byte("\nproxy-authorization:"))
	if err != nil || hasOwn || localpeer.Check(conn) != nil {
		return io.MultiReader(&sent, unread)
	}
	sent.Next(rest)
	return io.MultiReader(strings.NewReader(head), &sent, unread)
}

// admit responds to a client that is not part of the audience. A client that has left is no error.
func (a Audience) admit(conn net.Conn) (bool, error) {
	if a == AllUsers {
		return true, nil
	}

	err := localpeer.Check(conn)
	if !errors.Is(err, localpeer.ErrStranger) {
		return err == nil, nil
	}
	err = fmt.Errorf("%w; epx forward --listen opens a port to every user", err)
	fmt.Fprintf(conn, "HTTP/1.1 403 other_user\r\nConnection: close\r\n\r\nepx: %v\n", err)
	return false, err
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
