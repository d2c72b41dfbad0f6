package ownership

import (
	"bytes"
	"hash/maphash"
	"slices"
	"strings"
)

var (
	// A name says that its value is a credential if one of its words contains one of
	// credentialParts, ends in one of credentialEndings, or is one of credentialWords. The last two
	// lists need stricter matching, because their short entries also occur inside harmless words,
	// such as keyword and author.
	credentialParts = []string{
		"token", "secret", "session", "sessid", "signature", "passw", "credential",
		"authoriz", "authenticat", "bearer", "csrf", "xsrf", "apikey", "keyid",
	}
	credentialEndings = []string{"key", "auth"}
	credentialWords   = []string{"sig", "sid", "jwt", "hmac", "pass", "pwd", "otp"}
)

// namesCredentials reports whether the name of a header field or a parameter says that its value is
// a key, a token, a secret, a session or a signature.
func namesCredentials(name string) bool {
	word := make([]byte, 0, 32)
	for i := range len(name) {
		if lower := name[i] | 0x20; lower >= 'a' && lower <= 'z' {
			word = append(word, lower)
			continue
		}
		if isCredentialWord(word) {
			return true
		}
		word = word[:0]
	}
	return isCredentialWord(word)
}

func isCredentialWord(word []byte) bool {
	return slices.ContainsFunc(credentialParts, func(part string) bool { return bytes.Contains(word, []byte(part)) }) ||
		slices.ContainsFunc(credentialEndings, func(ending string) bool {
			return bytes.HasSuffix(word, []byte(ending))
		}) ||
		slices.ContainsFunc(credentialWords, func(whole string) bool { return string(word) == whole })
}

// mayChangeWithEachRequest reports whether the credential in a header field of that name may differ
// in each request, as a signature does, so that it cannot identify a user.
func mayChangeWithEachRequest(name string) bool {
	lower := strings.ToLower(name)
	return slices.ContainsFunc([]string{"sig", "hmac", "idempotency", "csrf", "xsrf", "otp"}, func(part string) bool {
		return strings.Contains(lower, part)
	})
}

var loginSeed = maphash.MakeSeed()

// addToHash mixes value into hash. It never returns 0.
func addToHash(hash uint64, value string) uint64 {
	return (31*hash + maphash.String(loginSeed, value)) | 1
}
