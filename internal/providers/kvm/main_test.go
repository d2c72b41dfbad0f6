package kvm_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(controlplane.Suite{M: m}) }
