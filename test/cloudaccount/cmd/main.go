// Command cmd opens a shell in which a cloud's guide runs against an emulated account:
//
//	PATH=$PWD/bin:$PATH KUBEBUILDER_ASSETS=$(go run ./hack/controlplane -tests) go run ./test/cloudaccount/cmd gcp
//
// The shell has a temporary HOME and none of your credentials. Run epx down before you leave it.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/test/cloudaccount"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "cloudaccount:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 {
		return errors.New("the only argument is aws, digitalocean, gcp or hetzner")
	}

	home, err := os.MkdirTemp("", "cloudaccount")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(home) }()

	account, err := cloudaccount.Open(args[0], home)
	if err != nil {
		return err
	}
	defer account.Close()

	shell := exec.Command("bash", "--norc")
	shell.Dir = home
	shell.Env = slices.Concat(account.Env, []string{
		"PATH=" + account.Bin + ":" + os.Getenv("PATH"), "KUBEBUILDER_ASSETS=" + os.Getenv("KUBEBUILDER_ASSETS"), "TERM=" + os.Getenv("TERM"),
	})
	shell.Stdin = os.Stdin
	shell.Stdout = os.Stdout
	shell.Stderr = os.Stderr

	err = shell.Run()
	fmt.Printf("The account has %d billed resources left.\n", account.Billed())
	return err
}
