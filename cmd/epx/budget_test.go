//go:build linux

package main

import (
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func (u *user) budget(name string) v1alpha1.Budget {
	u.t.Helper()
	var budgets [1]v1alpha1.Budget
	u.decode(&budgets, "get", "budgets", name)
	return budgets[0]
}

func vendorBudget(u *user) {
	_, customer, create := u.withVendor("paid")
	create = slices.Concat(create, []string{"--preset", "oxylabs", "--choice", "country=de"})
	priced := slices.Concat(create, []string{"--price-per-gb", "4"})
	customer.expect(0, "One ID kept the exit", append(priced, "--budget", "20/day", "--check-url", u.origin)...)
	u.expect(0, "responded with 200 through paid", "doctor", "--attr", "source=paid")
	if row := strings.Fields(u.epx("get", "proxies", "paid")); !slices.Equal(row[len(row)-3:],
		[]string{"1", "4", "-"}) {
		u.t.Errorf("got %q, want tier 1 and a price of 4 per GB", row)
	}
	first := u.budget("paid")

	// A forgotten flag lifts no limit.
	u.expect(0, "The budget of 20/day stays", create...)

	u.expect(0, "all of 0k is spent", "create", "budget", "paid", "--limit", "0k/month")
	if b := u.budget("paid"); b.UID != first.UID || b.Spec.Selector["source"] != "paid" || b.Spec.MaxCost != "" {
		u.t.Errorf("got %+v, want the same Budget with only another limit", b)
	}
	u.expect(0, "budget paid: all of 0k is spent", "status")
	u.expect(0, " Spent ", "get", "budgets", "paid")
	eventually.True(u.t, "the doctor naming the Budget", func() bool {
		return strings.Contains(u.run("", "doctor", "--attr", "source=paid").stdout, "see epx get budgets")
	})

	u.epx(append(priced, "--budget", "1G/day")...)
	via := u.epx("url", "--attr", "source=paid")
	eventually.Succeeds(u.t, "traffic resuming", func() error { _, err := u.exit(via); return err })
	u.epx("delete", "vendor", "paid")
	u.expect(4, `there is no budget "paid"`, "get", "budgets", "paid")
}

func budgetLifecycle(u *user) {
	u.run("", "create", "budget", "team", "--attr", "source=nobody", "--principal",
		"shop", "--limit", "50GB/month").reads(u.t, 0,
		"Warning: the principal shop has no token", "Warning: budget team: no proxy")
	row := strings.Fields(u.epx("get", "budgets", "team"))
	row = slices.Delete(row[len(row)-8:], 4, 5) // when it refills
	if want := "team 0 50G/month 0% Available,NoProxies source=nobody shop"; strings.Join(row, " ") != want {
		u.t.Errorf("got %q, want %q", row, want)
	}
	manifest := u.epx("create", "budget", "team", "--attr", "source=nobody", "--limit", "9G/day", "--dry-run")
	if r := u.run(manifest, "apply", "-f", "-"); r.code != 0 || u.budget("team").Spec.MaxBytes != "9G" {
		u.t.Errorf("applying %s: %+v", manifest, r)
	}

	// A vendor of the same name neither takes the Budget over nor deletes it.
	_, customer, create := u.withVendor("team")
	customer.expect(1, "does not belong to this vendor", append(create, "--budget", "1G/day")...)
	customer.epx(append(create, "--no-wait")...)
	u.epx("delete", "vendor", "team")
	u.run("", "delete", "budget", "team").reads(u.t, 0, "the deleted budget team had spent 0 of 9G/day")
	u.expect(4, "there is no budget team", "delete", "budget", "team")
}
