package cli

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/preset"
)

func (a *app) getPresetsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "presets [NAME...]", Aliases: []string{"preset"}, Short: "List the presets of epx create vendor",
		Long: `List the presets of epx create vendor, with the form of the credentials that each
expects. With -o yaml, it also shows their error rules and all of their sources.
The presets follow the vendors' documentation. None has run against the real vendor.`,
		ValidArgsFunction: completePresets, RunE: a.getPresets,
	}
}

func (a *app) getPresets(cmd *cobra.Command, names []string) error {
	presets, err := preset.All()
	if err != nil {
		return err
	}
	if len(names) > 0 {
		presets = nil
	}
	for _, name := range names {
		p, err := presetNamed(name)
		if err != nil {
			return &exitError{exitNotFound, err}
		}
		presets = append(presets, p)
	}
	for i := range presets {
		presets[i].Rotating = *presets[i].Spec(nil)
	}
	return a.print(cmd.OutOrStdout(), presets, func() {
		table(cmd.OutOrStdout(), "NAME CREDENTIALS TEMPLATE SOURCE", presets, func(p preset.Preset) []any {
			template := cmp.Or(p.Rotating.Username, "{username}") + ":" + cmp.Or(p.Rotating.Password, "{password}")
			return []any{p.Name, p.Login, template, p.Sources[0]}
		})
		fmt.Fprintln(a.notes, "No preset has run against the real vendor. Check yours with epx create vendor --check-url.")
	})
}

func presetNamed(name string) (preset.Preset, error) {
	presets, err := preset.All()
	if err != nil {
		return preset.Preset{}, err
	}
	i := slices.IndexFunc(presets, func(p preset.Preset) bool { return p.Name == name })
	if i < 0 {
		return preset.Preset{}, fmt.Errorf("there is no preset %q; choose %s", name, either(presetNames(presets)))
	}
	return presets[i], nil
}

func presetNames(presets []preset.Preset) (names []string) {
	for _, p := range presets {
		names = append(names, p.Name)
	}
	return names
}

func completePresets(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	presets, _ := preset.All() // A completion cannot report an error.
	return presetNames(presets), cobra.ShellCompDirectiveNoFileComp
}
