package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

const maxTokenBytes = 64 << 10

// TokenSource returns the bearer token for the next request. It is called concurrently, once per
// request, and must return soon after ctx ends. If it returns an error, the request fails with that
// error, so the error must not contain the token.
type TokenSource func(ctx context.Context) (string, error)

// TokenFile returns a TokenSource that rereads the file at path for every request, so that a
// rotated Secret needs no restart. Surrounding white space is trimmed. A file that is empty or
// larger than 64 KiB is an error.
func TokenFile(path string) TokenSource {
	return func(context.Context) (string, error) {
		file, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer file.Close() //nolint:errcheck // the file is only read

		text, err := io.ReadAll(io.LimitReader(file, maxTokenBytes+1))
		switch {
		case err != nil:
			return "", err
		case len(text) > maxTokenBytes:
			return "", fmt.Errorf("%s is larger than %d bytes", path, maxTokenBytes)
		}

		token := strings.TrimSpace(string(text))
		if token == "" {
			return "", fmt.Errorf("%s contains no token", path)
		}
		return token, nil
	}
}

// checkToken rejects a token that is too long or is not valid in an HTTP header. The error does not
// quote the token.
func checkToken(token string) error {
	switch {
	case len(token) > maxTokenBytes:
		return fmt.Errorf("the token is larger than %d bytes", maxTokenBytes)
	case strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }):
		return errors.New("the token may hold only visible ASCII characters (does it end in a newline?)")
	}
	return nil
}
