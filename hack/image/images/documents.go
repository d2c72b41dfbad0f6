package images

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// documentsDir is the directory of the Documents in the image.
const documentsDir = "/usr/share/doc/" + OperatorName

// Documents returns the names of the files that are shipped with the programs: this project's licence,
// the licences of all modules in the programs, and the bill of materials in CycloneDX format.
func Documents() []string { return []string{"LICENSE", "THIRD-PARTY-NOTICES", "sbom.cdx.json"} }

// describe writes the Documents for the programs in dir and for their image into dir. It fails if a
// module in them has a licence that this project does not accept. certificates are the CA
// certificates that the image trusts, and others names further programs in dir.
func describe(ctx context.Context, dir string, s Stamp, certificates []byte, others []string) error {
	dir, err := filepath.Abs(dir) // hack/supply runs in another working directory
	if err != nil {
		return err
	}
	root, err := moduleRoot(ctx)
	if err != nil {
		return err
	}

	licence, err := os.ReadFile(filepath.Join(root, "LICENSE"))
	if err != nil {
		return err
	}

	scratch, err := os.MkdirTemp("", "roots-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	trusted := filepath.Join(scratch, "roots")
	if err := os.WriteFile(trusted, certificates, 0o600); err != nil {
		return err
	}

	if err := os.WriteFile(filepath.Join(dir, "LICENSE"), licence, 0o644); err != nil {
		return err
	}

	args := []string{"-root", root, "-o", dir, "-version", s.Version, "-date", s.Date, "-file", roots + "=" + trusted}
	for _, name := range others {
		args = append(args, "-file", path.Join(programs, name)+"="+filepath.Join(dir, name))
	}
	return runDescribe(ctx, root, append(args, shippedIn(dir)...)...)
}

// runDescribe runs hack/supply. That is a separate module, so that the operator does not inherit
// its dependencies.
func runDescribe(ctx context.Context, root string, args ...string) error {
	cmd := exec.CommandContext(ctx, "go", append([]string{"-C", filepath.Join(root, "hack", "supply"), "run", ".", "describe"}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("describing the programs: %w\n%s", err, strings.TrimSpace(string(out)))
	}
	return nil
}

// moduleRoot returns the directory of this module. The working directory must be inside it.
func moduleRoot(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		return "", fmt.Errorf("where module %s is: %w", module, err)
	}
	return strings.TrimSpace(string(out)), nil
}
