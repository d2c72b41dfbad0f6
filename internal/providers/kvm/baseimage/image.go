package baseimage

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Formats of images.
const (
	QCOW2 = "qcow2"
	Raw   = "raw"
)

// Image describes a base image to download into the pool.
type Image struct {
	// Name identifies the image in messages.
	Name string
	// URL is an http or https URL. Its user, password and query never appear in messages.
	URL string
	// SHA256 is the checksum of the downloaded file: 64 hexadecimal digits in upper or lower case.
	SHA256 string
	// Format is QCOW2 or Raw.
	Format string
}

// Base is a verified image in the pool that is ready to be used as a backing file.
type Base struct {
	// Volume is the name of the volume in the pool.
	Volume string
	// Format is QCOW2 or Raw.
	Format string
	// VirtualSize is the size of the disk that a VM sees, in bytes.
	VirtualSize int64
}

// target identifies the content of a download. It includes the format, because a file that was
// verified as raw has not been verified as qcow2, and vice versa.
type target struct{ sum, format string }

var checksum = regexp.MustCompile(`^[0-9a-f]{64}$`)

// target validates the image's checksum and format and returns them in normalized form.
func (i Image) target() (target, *Failure) {
	t := target{strings.ToLower(i.SHA256), i.Format}
	if !checksum.MatchString(t.sum) {
		return target{}, fail(provider.ErrPermanent, "the checksum is not 64 hexadecimal digits").of(i)
	}
	if t.format != QCOW2 && t.format != Raw {
		return target{}, fail(provider.ErrPermanent, "the format %q is neither qcow2 nor raw", t.format).of(i)
	}
	return t, nil
}

// location parses and validates the URL. The error omits an unparsable URL, because a password in
// it could not be located and removed.
func (i Image) location() (*url.URL, *Failure) {
	u, err := url.Parse(i.URL)
	switch {
	case err != nil || u.Host == "":
		return nil, fail(provider.ErrPermanent, "the URL is not valid").of(i)
	case u.Scheme != "http" && u.Scheme != "https":
		return nil, fail(provider.ErrPermanent, "the URL's scheme is neither http nor https").of(i)
	}
	return u, nil
}

// shown returns the URL without the parts that may be secret: user, password, query and fragment.
func shown(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String()
}
