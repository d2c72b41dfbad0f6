package through

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// runCallTimeout bounds the wait for the head of a response, and runSilence the wait for a message.
	runCallTimeout, runSilence = 10 * time.Second, time.Minute
	// maxRunMessage has room for the longest URL that a gateway accepts, after its escapes.
	maxRunMessage = 8 << 20
)

// Run is the client of the protocol in package runs.
type Run struct {
	Dial        DialFunc
	Credentials client.Credentials
	ID          string
}

// Begin starts the run at the gateway. Errors: *RejectedError, and those of the connection.
func (r Run) Begin(ctx context.Context) (*RunStream, error) {
	conn, body, err := r.call(ctx, http.MethodGet, runapi.StreamPath)
	if err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxRunMessage)
	return &RunStream{conn: conn, lines: lines}, nil
}

// Tell sends runapi.StopPath or runapi.EndPath. Its errors are those of Begin.
func (r Run) Tell(ctx context.Context, path string) error {
	conn, _, err := r.call(ctx, http.MethodPost, path)
	if err != nil {
		return err
	}
	return conn.Close()
}

func (r Run) call(ctx context.Context, method, path string) (_ net.Conn, body io.Reader, err error) {
	conn, err := r.Dial(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			_ = conn.Close()
		}
	}()

	_ = conn.SetDeadline(time.Now().Add(runCallTimeout))
	request := method + " http://run.invalid" + path + " HTTP/1.1\r\nHost: run.invalid\r\nConnection: close\r\n" +
		authorization(r.Credentials.Username+","+runapi.FollowWord+r.ID, r.Credentials.Password.Reveal()) + "\r\n"
	if _, err := io.WriteString(conn, request); err != nil {
		return nil, nil, err
	}

	res, err := http.ReadResponse(bufio.NewReader(conn), nil) //nolint:bodyclose // It is closed with conn.
	if err != nil {
		return nil, nil, fmt.Errorf("no HTTP response from the gateway: %w", err)
	}
	if res.StatusCode >= http.StatusMultipleChoices {
		return nil, nil, Rejection(res)
	}
	return conn, res.Body, nil
}

// RunStream has the messages of a run. Only Close may be called concurrently.
type RunStream struct {
	conn  net.Conn
	lines *bufio.Scanner
}

// Next blocks until the next message has arrived.
func (s *RunStream) Next() (m runapi.Message, _ error) {
	_ = s.conn.SetDeadline(time.Now().Add(runSilence))
	if s.lines.Scan() {
		err := json.Unmarshal(s.lines.Bytes(), &m)
		return m, err
	}
	if err := s.lines.Err(); err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return m, err
	}
	return m, errors.New("the gateway has closed the connection")
}

// Close ends the run at the gateway, and makes Next return.
func (s *RunStream) Close() { _ = s.conn.Close() }
