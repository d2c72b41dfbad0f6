package usage

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"flag"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

var update = flag.Bool("update", false, "write testdata/stored-v1.json, which must not change once it is released")

func inflated(block []byte) []byte {
	plain, _ := io.ReadAll(flate.NewReader(bytes.NewReader(block[1:])))
	return plain
}

func TestStoredFormat_MatchesTheReleasedOne(t *testing.T) {
	// The first releases have written no series with both a site and a group.
	const path, pairsPath = "testdata/stored-v1.json", "testdata/stored-v1-pairs.json"
	each := Figures{
		Connections: 1, BytesUp: 200, BytesDown: 3e10, Failures: 4, Bans: 5,
		Results:       Results{6, 7, 8, 9, 10},
		LatencyMillis: 11, TrafficCost: 12 * money.Unit,
	}

	r := newRig(t)
	r.Add("a", "old.example", vendor, each)
	for range 3 * 24 { // The first hour joins its day only after two days with traffic.
		r.active[r.clock.Now().Unix()] = struct{}{}
		r.clock.Step(time.Hour)
	}
	r.SetFleet([]*fleet.Proxy{member("own", 26*money.Unit)})
	r.Add("b", "new.example", own, each)
	r.clock.Step(30 * time.Minute)
	r.save(false)
	if *update {
		pairs := maps.Clone(r.stored)
		maps.DeleteFunc(pairs, func(key string, _ []byte) bool { return !strings.Contains(key, string(byPair)) })
		data, _ := json.MarshalIndent(pairs, "", "  ")
		if err := os.WriteFile(pairsPath, append(data, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	written := r.stored
	r.stored = nil
	for _, path := range []string{path, pairsPath} {
		data, err := os.ReadFile(path)
		if err != nil || json.Unmarshal(data, &r.stored) != nil {
			t.Fatalf("reading %s: %v", path, err)
		}
	}

	// The compressed bytes depend on the version of Go.
	same := func(a, b []byte) bool { return a[0] == b[0] && bytes.Equal(inflated(a), inflated(b)) }
	if !maps.EqualFunc(written, r.stored, same) || !bytes.Equal(written[chargedKey], r.stored[chargedKey]) {
		t.Errorf("the format has changed; give it another version, and keep reading %s", path)
	}

	r.start()
	r.load()
	rented := each
	rented.HourlyCost = 13 * money.Unit
	if diff := cmp.Diff(map[string]*Figures{"old.example": &each, "new.example": &rented},
		r.report(Query{By: BySite}).Sums); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(map[string]*Figures{own: &rented}, r.report(Query{By: ByGroup, Site: "new.example"}).Sums); diff != "" {
		t.Error(diff)
	}
}

func TestRefusals_SurviveARestartAndLeaveTheReleasedFormatReadable(t *testing.T) {
	r := newRig(t)
	served, refused := requests(3), Figures{Refused: 7}
	r.Add("a", "old.example", "", refused)
	r.clock.Step(3 * day)
	r.Add("a", "new.example", own, served)
	r.save(false)
	r.start()
	r.load()
	if diff := cmp.Diff(map[string]*Figures{"old.example": &refused, "new.example": &served},
		r.report(Query{By: BySite}).Sums); diff != "" {
		t.Error(diff)
	}

	both := served
	both.Refused = 7
	with, without := pack([]line{{"a", "shop.example", both}}), pack([]line{{"a", "shop.example", served}})
	if !bytes.Equal(inflated(with), inflated(without)) {
		t.Error("refusals change what an older operator reads")
	}
	var u unpacker
	if _, err := u.unpack(with[:len(with)-1]); err == nil {
		t.Error("a block whose refusals are cut off is accepted")
	}
	u.unpack(with)
	if lines, err := u.unpack(without); err != nil || lines[0].Figures != served {
		t.Errorf("after a block with refusals, one without is read as %+v, %v", lines, err)
	}
}

func TestCacheUse_SurvivesARestartAndLeavesTheReleasedStreamsAsTheyAre(t *testing.T) {
	r := newRig(t)
	cached := Figures{
		Cache: gatewayapi.CacheUse{Hits: 1, SavedBytes: 2, SavedCost: 3, AvoidableBytes: 4, AvoidableCost: 5},
	}
	r.Add("a", "shop.example", vendor, cached)
	r.save(false)
	r.start()
	r.load()
	if diff := cmp.Diff(map[string]*Figures{"shop.example": &cached}, r.report(Query{By: BySite}).Sums); diff != "" {
		t.Error(diff)
	}

	cached.Refused = 7
	with, without := pack([]line{{"a", "shop.example", cached}}), pack([]line{
		{"a", "shop.example", Figures{Totals: cached.Totals}},
	})
	if !bytes.HasPrefix(with, without) {
		t.Error("the figures of the cache change what an older operator reads")
	}
	if _, err := new(unpacker).unpack(with[:len(with)-1]); err == nil {
		t.Error("a block whose last stream is cut off is accepted")
	}
}

func FuzzUnpack(f *testing.F) {
	block := pack([]line{{"a", "shop.example", requests(300)}, {"b", "(other)", Figures{HourlyCost: money.Unit}}})
	f.Add(block)
	f.Add(pack([]line{{"a", "shop.example", Figures{Refused: 300}}}))
	f.Add(pack([]line{{"a", "shop.example", Figures{Cache: gatewayapi.CacheUse{Hits: 300}}}}))
	f.Add(inflated(block))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, data []byte) {
		// Random bytes rarely inflate, so they are also tried as what a block contains.
		wrapped := bytes.NewBuffer([]byte{blockVersion})
		w, _ := flate.NewWriter(wrapped, flate.NoCompression)
		w.Write(data)
		w.Close()

		for _, block := range [][]byte{data, wrapped.Bytes()} {
			lines, err := new(unpacker).unpack(block)
			if err != nil || len(lines) == 0 {
				continue
			}
			again, err := new(unpacker).unpack(pack(lines))
			if err != nil || !slices.Equal(lines, again) {
				t.Errorf("%v became %v, %v", lines, again, err)
			}
		}

		parseCharged(data)
		if p, ok := parsePeriod(string(data)); ok && p.key() != string(data) {
			t.Errorf("%q is read as %+v", data, p)
		}
	})
}
