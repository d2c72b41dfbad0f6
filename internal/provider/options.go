package provider

// Options are what a provider is constructed from. The logger is not part of them: providers take
// it from the context of each call.
type Options struct {
	// Name is the provider's name in the configuration, a DNS-1123 label of at most 63 characters.
	// It appears in errors.
	Name string
	// Block is the type-specific part of the provider's configuration. It is never nil, and an
	// absent block decodes like {}.
	Block Block
	// Owner is the installation whose ownership labels the provider sets and accepts. It has been
	// validated.
	Owner Owner
	// Window supplies the clock, the call timeout and the allowed clock skew. The provider sets
	// Visibility itself, because that depends on its backend. It may lower CallTimeout.
	Window Window
}

// Block is the type-specific part of one provider's configuration, such as the YAML under the key "gcp".
type Block interface {
	// Decode fills into, which must point to a struct whose fields have json tags. Decoding is
	// strict: unknown keys, wrongly cased keys, values of the wrong type and numbers out of range
	// are errors. All errors are reported together, each with the provider, key and line. null
	// counts as absent. A time.Duration is written like "30s", and types with UnmarshalJSON or
	// UnmarshalText decode themselves. Fields that the block does not set keep their values, so set
	// defaults before calling Decode.
	Decode(into any) error

	// Errorf returns an error about the value under key, for the provider's own validation. The error
	// names the provider, key and line. key is a path such as "pools[0].listen". For an absent key, the
	// line is that of the nearest enclosing value. For "", it is the line of the block.
	Errorf(key, format string, args ...any) error
}
