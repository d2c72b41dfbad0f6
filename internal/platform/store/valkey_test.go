package store_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/valkey"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

func TestValkey_ParseURL(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]valkey.Config{
		"valkey://cache": {Addresses: []string{"cache:6379"}},
		"rediss://operator@[::1]:7000/3": {
			Addresses: []string{"[::1]:7000"}, Username: "operator", Database: 3, TLS: true,
		},
		"valkeys://a,b:1,[::1]/?sentinel=leases": {
			Addresses: []string{"a:26379", "b:1", "[::1]:26379"}, Sentinel: "leases", TLS: true,
		},
	} {
		if got, err := valkey.ParseURL(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}

	for _, text := range []string{
		"", "secret", "http://secret", "valkey://", "valkey://:secret@a",
		"valkey://u:sec/ret?@a", "valkey://a:secret", "valkey://a:0", "valkey://a:70000",
		"valkey://a/secret", "valkey://a/-1", "valkey://a?password=secret", "valkey://a?sentinel=",
		"valkey://a,b", "valkey://::1", "valkey://a b", "valkey://a#secret",
	} {
		if _, err := valkey.ParseURL(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got the error %v", text, err)
		}
	}
}

// started returns a store on server with one entry.
func started(t *testing.T, s store.Store) store.Store {
	t.Helper()
	must(t, wantContent(t, s, "", content{}).Write(t.Context(), batch("epoch", content{"a": "1"})))
	return s
}

func TestValkey_InstallationsAreSeparateAndOnlyTheirHeadersLackAnExpiry(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	first := started(t, openValkey(t, server.Address))
	started(t, closed(t, valkey.New(valkey.Config{Addresses: []string{server.Address}}, "test-2")))
	must(t, first.Write(t.Context(), store.Batch{}))
	if info := fmt.Sprint(server.Do(t, "INFO", "keyspace")); !strings.Contains(info, "keys=4,expires=2") {
		t.Errorf("the server has %s", info)
	}
}

func TestValkey_ARollbackIsNoticed(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	s := started(t, openValkey(t, server.Address))
	server.Do(t, "SAVE")
	must(t, s.Write(t.Context(), batch("", content{"b": "2"})))
	server.Kill()
	must(t, server.Restart())
	eventually.True(t, "the loss is noticed", func() bool {
		err := s.Write(t.Context(), store.Batch{})
		if err == nil {
			t.Fatal("the write succeeded")
		}
		return errors.Is(err, store.ErrLost)
	})
}

func TestValkey_AnEarlierLeaderIsFencedEvenAfterAFlush(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	old := started(t, openValkey(t, server.Address))
	term := server.Client.HGet(t.Context(), "egress-proxies:test:meta", "term").Val()
	eventually.True(t, "the clock has moved on", func() bool { return fmt.Sprint(time.Now().UnixMilli()) > term })
	server.Do(t, "FLUSHALL")
	started(t, openValkey(t, server.Address))
	wantIs(t, old.Write(t.Context(), batch("old", nil)), store.ErrFenced)
}

func TestValkey_AFullServerCanBeLoadedButWritesNothing(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	s := started(t, openValkey(t, server.Address))
	server.Do(t, "CONFIG", "SET", "maxmemory", "1")
	wantContent(t, s, "epoch", content{"a": "1"})

	for _, b := range []store.Batch{{}, batch("", content{"a": "", "b": "2"})} {
		if err := s.Write(t.Context(), b); err == nil || !strings.Contains(err.Error(), "OOM") {
			t.Fatalf("got the error %v", err)
		}
	}

	server.Do(t, "CONFIG", "SET", "maxmemory", "0")
	must(t, s.Write(t.Context(), store.Batch{}))
	wantContent(t, s, "epoch", content{"a": "1"})
}

func TestValkey_ReportsAPolicyThatEvictsIfTheServerRevealsIt(t *testing.T) {
	t.Parallel()
	for config, want := range map[string]string{
		"maxmemory-policy noeviction":                                         "",
		"maxmemory-policy volatile-lru\nrename-command CONFIG \"\"":           "volatile-lru",
		"maxmemory-policy allkeys-lfu\nuser default on nopass ~* +@all -info": "",
	} {
		_, loaded, err := tryLoad(t.Context(), openValkey(t, valkeytest.New(t, config).Address))
		if err != nil || loaded.EvictionPolicy != want {
			t.Errorf("with %q, the policy is %q and the error %v; want %q", config, loaded.EvictionPolicy, err, want)
		}
	}
}

func TestValkey_AWriteToAStoppedServerEndsWithItsContext(t *testing.T) {
	t.Parallel()
	server := valkeytest.New(t, "")
	s := started(t, openValkey(t, server.Address))
	must(t, server.Process.Signal(syscall.SIGSTOP))
	eventually.True(t, "a write fails", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		return s.Write(ctx, batch("", content{"a": "late"})) != nil
	})

	must(t, server.Process.Signal(syscall.SIGCONT))
	must(t, s.Write(t.Context(), batch("", content{"a": "2"})))
	wantContent(t, s, "epoch", content{"a": "2"})
}

func TestValkey_UsesTLSAndThePassword(t *testing.T) {
	t.Parallel()
	donor := httptest.NewTLSServer(nil)
	donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	must(t, err)
	pair, port := filepath.Join(t.TempDir(), "pair.pem"), ports.Reserve(t)
	must(t, os.WriteFile(pair, append(pem.EncodeToMemory(&pem.Block{
		Type: "CERTIFICATE", Bytes: donor.Certificate().Raw,
	}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	valkeytest.New(t,
		fmt.Sprintf("tls-port %d\ntls-cert-file %q\ntls-key-file %[2]q\ntls-auth-clients no\nrequirepass other\n"+
			"user operator on >right ~egress-proxies:* +eval +evalsha +hmget +hget +hset +hdel +set +del +scan +mget +select", port, pair))

	roots := x509.NewCertPool()
	roots.AddCert(donor.Certificate())
	open := func(roots *x509.CertPool, password string) store.Store {
		c := valkey.Config{
			Addresses: []string{fmt.Sprint("127.0.0.1:", port)},
			Username:  "operator", Database: 2, TLS: true, Roots: roots,
		}
		c.Password = func() (string, error) { return password, nil }
		return closed(t, valkey.New(c, "test"))
	}
	wantContent(t, started(t, open(roots, "right")), "epoch", content{"a": "1"})

	for want, s := range map[string]store.Store{
		"certificate": open(x509.NewCertPool(), "right"), "WRONGPASS": open(roots, "hunter2"),
	} {
		if _, _, err := tryLoad(t.Context(), s); err == nil ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got the error %v, want one about %s", err, want)
		}
	}
}

func TestValkey_FollowsASentinelFailover(t *testing.T) {
	tier.Full(t, "a Sentinel takes seconds to find a replica and promote it")
	t.Parallel()
	primary := valkeytest.New(t, "repl-diskless-sync-delay 0")
	host, port, _ := net.SplitHostPort(primary.Address)
	replica := valkeytest.New(t, fmt.Sprintf("replicaof %s %s", host, port))
	eventually.True(t, "the replica is in sync", func() bool {
		return strings.Contains(fmt.Sprint(replica.Do(t, "INFO", "replication")), "master_link_status:up")
	})

	sentinel := valkeytest.New(t,
		fmt.Sprintf("sentinel monitor leases %s %s 1\nsentinel down-after-milliseconds leases 3000", host, port),
		"--sentinel")
	config := valkey.Config{
		Addresses: []string{ports.Address(t), sentinel.Address}, Sentinel: "leases",
		Password: func() (string, error) { return "unused", nil },
	}
	s := started(t, closed(t, valkey.New(config, "test")))
	eventually.True(t, "the replica has the entry, and the Sentinel knows the replica", func() bool {
		return replica.Client.DBSize(t.Context()).Val() == 2 &&
			strings.Contains(fmt.Sprint(sentinel.Do(t, "SENTINEL", "REPLICAS", "leases")), "master-link-status:ok")
	})

	primary.Kill()
	eventually.Succeeds(t, "a write to the new primary", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		return s.Write(ctx, batch("", content{"b": "2"}))
	})
	wantContent(t, openValkey(t, replica.Address), "epoch", content{"a": "1", "b": "2"})
}

func TestValkey_ClusterModeIsRejectedBeforeAnythingIsWritten(t *testing.T) {
	t.Parallel()
	server := valkeytest.NewCluster(t)
	load := func(database int) {
		t.Helper()
		s := closed(t, valkey.New(valkey.Config{Addresses: []string{server.Address}, Database: database}, "test"))
		_, err := s.Load(t.Context(), func([]store.Entry) {})
		// Valkey 9 has databases in cluster mode, and rejects a missing one as a standalone server does.
		if database == 0 || !strings.Contains(fmt.Sprint(err), "DB index is out of range") {
			wantIs(t, err, store.ErrClusterMode)
		}
	}
	load(0) // The cluster is not formed yet.
	server.Do(t, "CLUSTER", "ADDSLOTSRANGE", 0, 16383)
	load(0)
	load(1)
	if keys := server.Do(t, "DBSIZE"); keys != int64(0) {
		t.Errorf("the server has %v keys", keys)
	}
}
