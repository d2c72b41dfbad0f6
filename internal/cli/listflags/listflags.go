// Package listflags has the flags with which epx run and epx serve describe a gateway of their own:
// a list of proxies, files with objects, and the gateway's settings.
package listflags

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
)

// maxSiteCABytes is many times the size of a system's roots.
const maxSiteCABytes = 8 << 20

// Flags say from which list and files epx runs a gateway of its own.
type Flags struct {
	List  importer.Flags
	Files []string
	// Limits are zero unless the command has registered them.
	Limits Limits

	destinations, siteCAFile string
	gatewayArgs              []string
	noLearning               bool
	via                      viaFlags
	set                      *pflag.FlagSet
}

// Register adds the flags to cmd. A command that stays up also gets --refresh.
func (in *Flags) Register(cmd *cobra.Command, staysUp bool) {
	f := cmd.Flags()
	in.set = f
	in.List.Register(f, staysUp)
	RegisterCompletions(cmd)
	f.StringArrayVar(&in.gatewayArgs, "gateway-arg", nil,
		"`ARGUMENT` for the gateway: a limit, a timeout or --access-log; can be repeated")
	f.StringArrayVarP(&in.Files, "filename", "f", nil,
		"`FILE` or directory with External Proxies, Secrets, Sites and Budgets; can be repeated")
	f.BoolVar(&in.noLearning, "no-learning", false, "learn no rate, and pause or ban no exit on suspicion")
	f.StringVar(&in.destinations, "allow-destinations", "",
		"comma-separated `CIDRS` of local or private addresses that clients may ask for")
	f.StringVar(&in.siteCAFile, "site-ca-file", "",
		"PEM `FILE` with additional CAs for inspected sites and the probe URL")
	in.via.register(f)
}

// RegisterSites adds only the flags about sites and --via, for a command that has no gateway and
// calls ReadWithoutList.
func (in *Flags) RegisterSites(f *pflag.FlagSet) {
	f.StringArrayVarP(&in.Files, "filename", "f", nil,
		"`FILE` or directory with Sites, whose rules, expected texts and total rate apply to the URL; can be repeated")
	f.StringVar(&in.siteCAFile, "site-ca-file", "",
		"PEM `FILE` with certificate authorities that verify the site and the probe URL, besides the system's")
	in.via.register(f)
}

// Given reports whether there is a list, a single proxy or a file.
func (in *Flags) Given() bool {
	return in.List.Given() || len(in.Files) > 0
}

// CheckUnused rejects the flags that would have no effect without a list or a file.
func (in *Flags) CheckUnused() error {
	if err := in.List.CheckUnused(); err != nil {
		return err
	}
	if err := in.Limits.checkUnused(); err != nil && !in.Given() {
		return err
	}
	if !in.Given() && in.destinations+in.siteCAFile != "" {
		return exit.Usagef("--allow-destinations and --site-ca-file need --proxies, --proxy or -f; otherwise they are flags of the running gateway")
	}
	if !in.Given() && in.via.given() {
		return exit.Usagef("--via and --via-credentials-file need --proxies, --proxy or -f; otherwise give them to epx serve")
	}
	if !in.Given() && in.noLearning {
		return exit.Usagef("--no-learning needs --proxies, --proxy or -f; otherwise give it to epx serve, or set learning: Disabled in a Site")
	}
	if !in.Given() && len(in.gatewayArgs) > 0 {
		return exit.Usagef("--gateway-arg needs --proxies, --proxy or -f; otherwise give it to epx serve or epx up")
	}
	return nil
}

// Read checks the flags and reads what they name. It reads the list last, because a download can
// use up a vendor's quota.
func (in *Flags) Read(ctx context.Context, streams output.Streams, namespace string) (read embedded.Inputs, err error) {
	if err := in.CheckUnused(); err != nil {
		return read, err
	}
	read, err = in.ReadWithoutList(ctx, streams, namespace)
	if err == nil {
		err = in.Limits.addTo(&read, &in.List, streams.Notes)
	}
	if err == nil && in.List.Given() {
		read.List, err = in.List.Open(ctx, streams.In, streams.Notes, read.Namespace)
	}
	return read, err
}

// ReadWithoutList reads the files and the gateway's settings.
func (in *Flags) ReadWithoutList(
	ctx context.Context, streams output.Streams, namespace string,
) (read embedded.Inputs, err error) {
	read.Began = time.Now()
	read.Namespace = cmp.Or(namespace, "default")
	read.NoLearning = in.noLearning
	if read.Gateway, err = egressgateway.ParseTuning(in.gatewayArgs); err != nil {
		return read, exit.Usagef("--gateway-arg: %w", err)
	}
	if read.Destinations, err = forwardproxy.ParsePrefixes(in.destinations); err != nil {
		return read, exit.Usagef("--allow-destinations: %w", err)
	}
	if read.SiteCA, err = in.readSiteCA(streams.In); err != nil {
		return read, exit.Usagef("--site-ca-file: %w", err)
	}
	if read.Via, err = in.via.read(streams.In); err != nil {
		return read, err
	}

	for _, path := range in.Files {
		source, err := ReadSource(streams.In, path)
		if err != nil {
			return read, err
		}
		if len(source.Files) == 0 {
			output.Warn(streams.Notes, NoManifests(path))
		}
		read.Sources = append(read.Sources, source)
	}

	files := embedded.FilesOf(read.Sources)
	if read.Objects, err = embedded.Decode(ctx, files, read.Namespace); err != nil {
		return read, exit.Usagef("%w", withListHint(err, files))
	}

	for _, s := range read.Objects.Sites {
		output.Warn(streams.Notes, advice.SiteWarnings(s)...)
	}
	for _, b := range read.Objects.Budgets {
		output.Warn(streams.Notes, advice.SmallVolumeWarnings(b)...)
	}
	return read, nil
}

// ReadSource reads an argument of -f, which is a file, a directory or - for standard input.
func ReadSource(stdin io.Reader, path string) (embedded.Source, error) {
	if manifest.IsDirectory(path) {
		source := embedded.ReadDirectory(path)
		if len(source.Files) > 0 && source.Files[0].Err != nil {
			return source, exit.Usagef("%w", source.Files[0].Err)
		}
		return source, nil
	}

	data, err := cmdline.ReadFile(stdin, path, manifest.MaxBytes)
	if err != nil {
		return embedded.Source{}, exit.Usagef("%s: %w", path, withoutPath(err))
	}
	return embedded.Source{Path: path, Files: []embedded.File{{Path: path, Data: data}}}, nil
}

func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	return err
}

// NoManifests says that a directory has no files for -f.
func NoManifests(directory string) string {
	return "the directory " + directory + " has no file whose name ends in .yaml, .yml or .json"
}

func (in *Flags) readSiteCA(stdin io.Reader) ([]byte, error) {
	if in.siteCAFile == "" {
		return nil, nil
	}
	data, err := cmdline.ReadFile(stdin, in.siteCAFile, maxSiteCABytes)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(data) {
		err = fmt.Errorf("%s contains no PEM certificate", in.siteCAFile)
	}
	return data, err
}

// withListHint adds to the error about files that one of them may be meant for --proxies.
func withListHint(err error, files []embedded.File) error {
	if slices.ContainsFunc(files, func(f embedded.File) bool {
		return len(f.Data) > 0 && !bytes.Contains(f.Data, []byte("kind"))
	}) {
		return fmt.Errorf("%w\nA list of proxies belongs after --proxies, and not after -f.", err)
	}
	return err
}

// SetDefaults sets the flags that the user has not given, by name.
func (in *Flags) SetDefaults(values map[string]string) error {
	return cmdline.SetDefaults(in.set, values)
}

// RegisterCompletions completes --format and --scheme, which every command with a list has.
func RegisterCompletions(cmd *cobra.Command) {
	for name, values := range map[string][]string{"format": proxylist.Formats(), "scheme": proxylist.Schemes()} {
		// This fails only for a flag that does not exist.
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	}
}
