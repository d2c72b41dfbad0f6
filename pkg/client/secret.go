package client

import (
	"fmt"
	"io"
	"log/slog"
)

const redacted = "[redacted]"

// Secret holds a password and keeps it out of formatted output. Every fmt verb, logger and encoder
// prints "[redacted]" or a pointer address, even if the Secret is nested in another value. The zero
// value is the empty password. Two Secrets are == only if one is a copy of the other, even if they
// hold the same password.
type Secret struct {
	// text is a pointer because fmt prints a Secret in an unexported field by reflection, without
	// calling its methods.
	text *string
}

// NewSecret returns a Secret that holds text.
func NewSecret(text string) Secret { return Secret{&text} }

// Reveal returns the password itself.
func (s Secret) Reveal() string {
	if s.text == nil {
		return ""
	}
	return *s.text
}

// String implements fmt.Stringer; it does not return the password.
func (s Secret) String() string { return redacted }

// Format implements fmt.Formatter for every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// LogValue implements slog.LogValuer.
func (s Secret) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalText implements encoding.TextMarshaler, and with it JSON, XML and YAML. It never fails.
func (s Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }
