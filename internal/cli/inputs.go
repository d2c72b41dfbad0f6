package cli

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// maxSiteCABytes is many times the size of a system's roots.
const maxSiteCABytes = 8 << 20

// inputFlags say from which list and files epx runs a gateway of its own.
type inputFlags struct {
	list                     importer.Flags
	files                    []string
	destinations, siteCAFile string
}

func (in *inputFlags) register(cmd *cobra.Command, staysUp bool) {
	in.list.Register(cmd, staysUp)
	f := cmd.Flags()
	f.StringArrayVarP(&in.files, "filename", "f", nil, "`FILE` with External Proxies and their Secrets, Sites and Budgets; can be repeated")
	f.StringVar(&in.destinations, "allow-destinations", "", "comma-separated `CIDRS` of local or private addresses that clients may ask for")
	f.StringVar(&in.siteCAFile, "site-ca-file", "", "PEM `FILE` with certificate authorities that verify inspected sites and the probe URL, besides the system's")
}

func (in *inputFlags) given() bool {
	return in.list.Given() || len(in.files) > 0
}

// checkUnused rejects the flags that would have no effect without a list or a file.
func (in *inputFlags) checkUnused() error {
	if err := in.list.CheckUnused(); err != nil {
		return err
	}
	if !in.given() && in.destinations+in.siteCAFile != "" {
		return usagef("--allow-destinations and --site-ca-file need --proxies, --proxy or -f; otherwise they are flags of the running gateway")
	}
	return nil
}

// read reads the list last, because a download can use up a vendor's quota.
func (in *inputFlags) read(cmd *cobra.Command, namespace string) (read embedded.Inputs, err error) {
	if err := in.checkUnused(); err != nil {
		return read, err
	}
	read.Namespace = cmp.Or(namespace, "default")
	if read.Destinations, err = forwardproxy.ParsePrefixes(in.destinations); err != nil {
		return read, usagef("--allow-destinations: %w", err)
	}
	if read.SiteCA, err = in.readSiteCA(cmd); err != nil {
		return read, usagef("--site-ca-file: %w", err)
	}
	for _, path := range in.files {
		data, err := readFile(cmd, path, manifest.MaxBytes)
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			err = pathErr.Err
		}
		if err != nil {
			return read, usagef("%s: %w", path, err)
		}
		read.Files = append(read.Files, embedded.File{Path: path, Data: data})
	}
	if read.Objects, err = embedded.Decode(cmd.Context(), read.Files, read.Namespace); err != nil {
		return read, usagef("%w", withListHint(err, read.Files))
	}
	for _, s := range read.Objects.Sites {
		warn(cmd.ErrOrStderr(), siteWarnings(s)...)
	}
	for _, b := range read.Objects.Budgets {
		warn(cmd.ErrOrStderr(), smallVolumeWarnings(b)...)
	}
	if in.list.Given() {
		read.List, err = in.list.Open(cmd, read.Namespace)
	}
	return read, err
}

func (in *inputFlags) readSiteCA(cmd *cobra.Command) ([]byte, error) {
	if in.siteCAFile == "" {
		return nil, nil
	}
	data, err := readFile(cmd, in.siteCAFile, maxSiteCABytes)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(data) {
		err = fmt.Errorf("%s contains no PEM certificate", in.siteCAFile)
	}
	return data, err
}

// withListHint adds to the error about files that one of them may be meant for --proxies.
func withListHint(err error, files []embedded.File) error {
	if slices.ContainsFunc(files, func(f embedded.File) bool { return len(f.Data) > 0 && !bytes.Contains(f.Data, []byte("kind")) }) {
		return fmt.Errorf("%w\nA list of proxies belongs after --proxies, and not after -f.", err)
	}
	return err
}
