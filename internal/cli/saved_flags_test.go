package cli

import (
	"strings"
	"testing"
)

func TestSave_KeepsTheTierAndThePrices(t *testing.T) {
	flags := "--price-per-gb=4.5 --price-per-hour=0.006 --tier=2"
	first := (&app{}).serveCommand()
	if err := first.ParseFlags(strings.Fields(flags)); err != nil {
		t.Fatal(err)
	}
	saved, err := givenFlags(first)
	if err != nil {
		t.Fatal(err)
	}
	taken, err := takeFlags((&app{}).serveCommand(), saved)
	if err != nil || strings.ReplaceAll(strings.Join(taken, " "), "'", "") != flags {
		t.Errorf("the next start takes %q with the error %v, want %q", taken, err, flags)
	}
}
