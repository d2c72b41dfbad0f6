package send

import "testing"

func TestCheckBudget_ReplicasTogetherStayWithinThePromise(t *testing.T) {
	for replicas, want := range map[int64]int{0: 5, 1: 5, 2: 5, 3: 3, 6: 1, 10: 1, 50: 1} {
		var b checkBudget
		b.replicas.Store(replicas)
		sent := 0
		for b.spend(account{"team", "shop.test"}) {
			sent++
		}

		if sent != want {
			t.Errorf("one of %d replicas may send %d checks at once, want %d", replicas, sent, want)
		}
	}
}
