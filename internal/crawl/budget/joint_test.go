package budget

import (
	"errors"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

func TestJoint_AddsUpBooksThroughRefundsFailedWritesAndMidnight(t *testing.T) {
	spec := &Spec{ID: "daily", Period: Day, Measure: Cost, Limit: 100}
	now := time.Date(2030, 1, 10, 23, 59, 0, 0, time.UTC)
	var stored []byte
	var saveErr error
	save := func(data []byte) error {
		if saveErr == nil {
			stored = data
		}
		return saveErr
	}

	// A run reports its gateway's totals, merges, and checks what its Book then counts for the day.
	newRun := func() func(total, pending, want money.Amount) {
		book := &Book{}
		book.SetBudgets([]*Spec{spec})
		book.Loaded()
		joint := book.Joint(spec.ID)
		return func(total, pending, want money.Amount) {
			t.Helper()
			book.Settle("gateway", []Spending{{Budget: spec.ID, Total: Spend{Cost: total}, Pending: pending}}, false, now)
			err := joint.Merge(stored, now, save)
			if status, _ := book.Status(spec, now); !errors.Is(err, saveErr) || status.Spent.Cost != want {
				t.Errorf("got %d and the error %v, want %d", status.Spent.Cost, err, want)
			}
		}
	}

	a, b := newRun(), newRun()
	a(10, 5, 15)
	b(20, 0, 35)
	a(10, 0, 30) // The pending request was free.
	b(20, 0, 30)

	saveErr = errors.New("the disk is full")
	a(13, 0, 33)
	saveErr = nil
	a(14, 0, 34)
	b(20, 7, 41)

	now = now.Add(time.Minute)
	a(24, 0, 10)
	b(20, 0, 10) // A refund for yesterday frees nothing today.
}
