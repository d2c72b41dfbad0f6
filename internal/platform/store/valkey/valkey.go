// Package valkey keeps the ledger's state in Valkey or Redis, standalone or behind Sentinel.
//
// Each entry is a string key that expires. One hash, which does not expire, has the format, the
// epoch, the term of the last process that loaded the store, and the number of that process's last
// batch. Scripts check and write them atomically.
package valkey

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

// scanCount is about how many keys Load reads at once.
const scanCount = 4096

// takeOver is the script that makes the caller the only writer of the store. It returns the format
// version, the new term (a number that rises with each new writer) and the epoch (the marker of
// complete content). A term is at least the caller's current time, so that it still exceeds the
// terms of earlier leaders after the store has been flushed.
//
// The HDEL changes nothing. It is there because a server that is out of memory lets a script go on
// after its first write, and a new leader must be able to load a full store.
const takeOver = `
local format, term, epoch = unpack(redis.call('HMGET', KEYS[1], 'format', 'term', 'epoch'))
if format and format ~= ARGV[1] then return {format, '', ''} end
redis.call('HDEL', KEYS[1], 'unused')
term = string.format('%.0f', math.max((tonumber(term) or 0) + 1, tonumber(ARGV[2])))
redis.call('HSET', KEYS[1], 'format', ARGV[1], 'term', term, 'batch', 0)
return {ARGV[1], term, epoch or ''}`

// write is the script that stores a batch. Its arguments are the format version, the term (the writer's
// number), the batch number, the last acknowledged batch number and the epoch (the marker of a complete
// state), and then a TTL and a value for each key after the first. Its first write is one that a server
// rejects if it is out of memory. Once that write has passed, the server lets the script finish.
const write = `
local term, batch, epoch = unpack(redis.call('HMGET', KEYS[1], 'term', 'batch', 'epoch'))
term, batch = tonumber(term) or 0, tonumber(batch) or 0
local mine = tonumber(ARGV[2])
if term > mine then return 'fenced' end
if term == mine and batch >= tonumber(ARGV[3]) then return 'late' end
if ARGV[5] == '' and (term < mine or batch < tonumber(ARGV[4]) or not epoch) then return 'lost' end
redis.call('HSET', KEYS[1], 'format', ARGV[1], 'term', ARGV[2], 'batch', ARGV[3])
if ARGV[5] ~= '' then redis.call('HSET', KEYS[1], 'epoch', ARGV[5]) end
for i = 2, #KEYS do
  local ttl = ARGV[2*i+2]
  if ttl == '0' then redis.call('DEL', KEYS[i]) else redis.call('SET', KEYS[i], ARGV[2*i+3], 'PX', ttl) end
end
return 'ok'`

// Store implements store.Store.
type Store struct {
	client   *redis.Client
	takeOver *redis.Script
	write    *redis.Script
	meta     string
	prefix   string

	term string
	// sent is the sequence number of the last batch of writes that was sent to the server.
	sent int64
	// acknowledged is the sequence number of the last batch of writes that the server has reported
	// as stored.
	acknowledged int64
}

// New returns a store for one installation. It does not connect.
func New(c Config, installation string) *Store {
	base := "egress-proxies:" + installation + ":"
	return &Store{
		client:   c.client(),
		takeOver: redis.NewScript(takeOver),
		write:    redis.NewScript(write),
		meta:     base + "meta",
		prefix:   base + "entry:",
	}
}

// Load implements store.Store.
func (s *Store) Load(ctx context.Context, each func([]store.Entry)) (store.Loaded, error) {
	if err := s.checkMode(ctx); err != nil {
		return store.Loaded{}, err
	}

	policy := s.evictionPolicy(ctx)
	reply, err := s.takeOver.Run(ctx, s.client, []string{s.meta}, store.Format, time.Now().UnixMilli()).StringSlice()
	switch {
	case err != nil:
		return store.Loaded{}, err
	case len(reply) != 3:
		return store.Loaded{}, errors.New("the server's reply is not that of Valkey")
	case reply[0] != store.Format:
		return store.Loaded{}, &store.FormatError{Found: reply[0]}
	}

	s.term, s.sent, s.acknowledged = reply[1], 0, 0
	// The next entries are fetched while the caller decodes the previous ones, which takes longer.
	batches := make(chan []store.Entry, 1)
	var scanErr error
	go func() {
		defer close(batches)
		scanErr = s.scan(ctx, func(entries []store.Entry) { batches <- entries })
	}()

	for entries := range batches {
		each(entries)
	}
	if scanErr != nil {
		return store.Loaded{}, scanErr
	}

	// A flush or failover during the scan leaves the scan incomplete. To detect that, check that
	// the store still has this writer's term, the number that identifies the current writer.
	if term, err := s.client.HGet(ctx, s.meta, "term").Result(); err != nil || term != s.term {
		return store.Loaded{}, errors.Join(errors.New("the store changed while it was loaded"), err)
	}
	return store.Loaded{Epoch: reply[2], EvictionPolicy: policy}, nil
}

// policyLine finds the eviction policy in the reply to INFO. It matches only a short word, so that
// no other text from the server reaches logs and terminals.
var policyLine = regexp.MustCompile(`(?m)^maxmemory_policy:([a-z-]{1,32})\r?$`)

// evictionPolicy returns the value for store.Loaded.EvictionPolicy. It uses INFO, because managed
// services restrict CONFIG.
func (s *Store) evictionPolicy(ctx context.Context) string {
	// Ignore the error, because an ACL need not allow INFO, and any other error recurs with the
	// next command.
	info, _ := s.client.Info(ctx, "memory").Result()
	if found := policyLine.FindStringSubmatch(info); found != nil && found[1] != "noeviction" {
		return found[1]
	}
	return ""
}

// checkMode returns store.ErrClusterMode if the server runs in cluster mode. It runs a script on two
// keys of different hash slots, which only such a server rejects. MGET would not do, because Azure's
// Enterprise clustering policy allows it across slots. INFO or CLUSTER would need another ACL permission.
func (s *Store) checkMode(ctx context.Context) error {
	err := s.client.Eval(ctx, "return 1", []string{s.meta + "{a}", s.meta + "{b}"}).Err()
	// HasErrorPrefix ignores the "ERR " with which Azure begins its CROSSSLOT error.
	for _, prefix := range []string{"CROSSSLOT", "CLUSTERDOWN", "MOVED", "SELECT is not allowed in cluster mode"} {
		if redis.HasErrorPrefix(err, prefix) {
			return store.ErrClusterMode
		}
	}
	return err
}

// scan passes all entries to each, in batches.
func (s *Store) scan(ctx context.Context, each func([]store.Entry)) error {
	for cursor := uint64(0); ; {
		keys, next, err := s.client.Scan(ctx, cursor, s.prefix+"*", scanCount).Result()
		if err != nil {
			return err
		}
		if err := s.read(ctx, keys, each); err != nil || next == 0 {
			return err
		}
		cursor = next
	}
}

func (s *Store) read(ctx context.Context, keys []string, each func([]store.Entry)) error {
	if len(keys) == 0 {
		// Call each even without entries, so that the caller sees progress while the scan passes
		// over the database's unrelated keys.
		each(nil)
		return nil
	}

	values, err := s.client.MGet(ctx, keys...).Result()
	entries := make([]store.Entry, 0, len(values))
	for i, v := range values[:min(len(values), len(keys))] {
		if text, ok := v.(string); ok { // A key without a value has just expired.
			entries = append(entries, store.Entry{Key: strings.TrimPrefix(keys[i], s.prefix), Value: []byte(text)})
		}
	}
	each(entries)
	return err
}

// Write implements store.Store.
func (s *Store) Write(ctx context.Context, b store.Batch) error {
	s.sent++
	keys := append(make([]string, 0, 1+len(b.Entries)), s.meta)
	args := append(make([]any, 0, 5+2*len(b.Entries)), store.Format, s.term, s.sent, s.acknowledged, b.Epoch)
	for _, e := range b.Entries {
		ttl := "0"
		if e.Value != nil {
			ttl = strconv.FormatInt(max(e.TTL.Milliseconds(), 1), 10)
		}
		keys, args = append(keys, s.prefix+e.Key), append(args, ttl, e.Value)
	}

	switch reply, err := s.write.Run(ctx, s.client, keys, args...).Text(); {
	case err != nil:
		return err
	case reply == "fenced":
		return store.ErrFenced
	case reply == "lost":
		return store.ErrLost
	case reply != "ok":
		return fmt.Errorf("the server did not apply the batch: %.16q", reply)
	}

	s.acknowledged = s.sent
	return nil
}

// Close implements store.Store.
func (s *Store) Close() error { return s.client.Close() }
