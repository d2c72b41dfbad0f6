package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/manifest"
)

func editCommand(a *app) *cobra.Command {
	command := func(kind string, into kube.Object, list kube.ObjectList) *cobra.Command {
		return &cobra.Command{
			Use:   kind + " NAME",
			Short: "Change a " + kind + " in your editor",
			Long: `Change the object in the editor that VISUAL or EDITOR names, and print each changed
setting. If the result is rejected, your file is kept.`,
			Args:              cobra.ExactArgs(1),
			ValidArgsFunction: a.complete(list),
			RunE:              func(cmd *cobra.Command, args []string) error { return edit(a, cmd, kind, args[0], into) },
		}
	}
	return parent("edit", "Change a pool, proxy, vendor, site or budget in your editor",
		command("pool", &v1alpha1.ProxyPool{}, &v1alpha1.ProxyPoolList{}),
		command("proxy", &v1alpha1.Proxy{}, &v1alpha1.ProxyList{}),
		command("vendor", &v1alpha1.Proxy{}, &v1alpha1.ProxyList{}),
		command("site", &v1alpha1.Site{}, &v1alpha1.SiteList{}),
		command("budget", &v1alpha1.Budget{}, &v1alpha1.BudgetList{}),
	)
}

func edit(a *app, cmd *cobra.Command, kind, name string, stored kube.Object) error {
	ctx := cmd.Context()
	c, namespace, err := a.kube(ctx)
	if err != nil {
		return err
	}
	if err := get(ctx, c, namespace, name, stored); err != nil {
		return err
	}
	text, err := manifest.Format(c, stored)
	if err != nil {
		return err
	}
	shown, err := manifest.Parse(text)
	if err != nil {
		return err
	}
	path, err := writeTemporary(text)
	if err != nil {
		return err
	}
	changed, err := editFile(a, cmd, c, shown[0], path)
	if err != nil {
		return fmt.Errorf("%w\nYour file is kept. Correct it, and run: %s apply -f %s", err, a.self(), shellQuote(path))
	}
	if changed {
		fmt.Fprintf(cmd.OutOrStdout(), "Updated the %s %s.\n", kind, name)
	} else {
		fmt.Fprintf(cmd.OutOrStdout(), "The %s %s is unchanged.\n", kind, name)
	}
	return os.Remove(path)
}

func writeTemporary(text []byte) (path string, err error) {
	f, err := os.CreateTemp("", "epx-edit-*.yaml")
	if err != nil {
		return "", err
	}
	_, err = f.Write(text)
	return f.Name(), errors.Join(err, f.Close())
}

// editFile lets the user change the file at path, which holds shown, and stores the result.
func editFile(a *app, cmd *cobra.Command, c kube.Client, shown manifest.Object, path string) (changed bool, err error) {
	ctx := cmd.Context()
	if runWith(cmd, editorCommand(path), true) != nil {
		return false, errors.New("the editor has failed; set EDITOR to choose another")
	}
	objects, err := readManifest(cmd, path)
	if err != nil {
		return false, usagef("%w", err)
	}
	edited := objects[0]
	if len(objects) > 1 || edited.Row || edited.String() != shown.String() || edited.GetNamespace() != shown.GetNamespace() {
		return false, usagef("the file must hold one object, with the same kind, metadata.name and metadata.namespace")
	}
	if reflect.DeepEqual(edited, shown) {
		return false, nil
	}
	w, err := manifest.CheckEdit(ctx, c, shown, edited)
	if err != nil {
		return false, err
	}
	change.Report(ctx, c, a.notes, w.Edit)
	a.warnAbout(ctx, c, []change.Edit{w.Edit})
	return true, w.Do(ctx, c)
}

// editorCommand returns the command line that opens path. As for git, the variables can hold arguments.
func editorCommand(path string) []string {
	editor := strings.TrimSpace(cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR")))
	if runtime.GOOS != "windows" {
		return []string{"sh", "-c", cmp.Or(editor, "vi") + ` "$1"`, "sh", path}
	}
	if quoted, ok := strings.CutPrefix(editor, `"`); ok {
		program, arguments, _ := strings.Cut(quoted, `"`)
		return slices.Concat([]string{program}, strings.Fields(arguments), []string{path})
	}
	return append(strings.Fields(cmp.Or(editor, "notepad")), path)
}
