// Workloads of the KV service, and the questions that applications ask about the cluster.

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const pageSize = 500

var listedValue = strings.Repeat("v", 1024)

func (r *run) get(c *clientv3.Client, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, bool) {
	return retried(r, "Range", func(ctx context.Context) (*clientv3.GetResponse, error) { return c.Get(ctx, key, options...) })
}

func (r *run) put(c *clientv3.Client, key string, options ...clientv3.OpOption) (*clientv3.PutResponse, bool) {
	return once(r, "Put", func(ctx context.Context) (*clientv3.PutResponse, error) {
		return c.Put(ctx, key, smallValue, options...)
	})
}

// readAll expects each item's key at the given revision or a later one.
func (r *run) readAll(revisions []int64, options ...clientv3.OpOption) func() {
	return r.eachItem(func(c *clientv3.Client, item int) {
		if got, ok := r.get(c, r.key(item), options...); ok {
			r.expect(len(got.Kvs) == 1 && got.Kvs[0].ModRevision >= revisions[item], "Range", "the key is stale")
		}
	})
}

func gets(r *run) func() { return r.readAll(r.writeAll(smallValue)) }

// concurrentGets read often enough for a proxy to cache the keys, and must see the writes that precede each round.
func concurrentGets(r *run) func() {
	return func() {
		for range 4 {
			read := gets(r)
			r.write("/elsewhere")
			for range 5 {
				read()
			}
		}
	}
}

func serializableGets(r *run) func() {
	revisions := r.writeAll(smallValue)
	for _, member := range r.Members { // After a linearizable read, the member has all keys.
		r.get(r.connect([]string{member}), r.key(0))
	}
	return r.readAll(revisions, clientv3.WithSerializable())
}

func (r *run) expectListed(operation string, stream int, kvs []*mvccpb.KeyValue) {
	r.expect(slices.EqualFunc(kvs, r.itemsOf(stream), func(kv *mvccpb.KeyValue, item int) bool {
		return string(kv.Key) == r.key(item) && string(kv.Value) == listedValue
	}), operation, "the list differs from what was written")
}

// lists reads pages at one revision, as Kubernetes does.
func lists(r *run) func() {
	r.writeAll(listedValue)
	return r.eachStream(func(c *clientv3.Client, stream int) {
		from := r.directory(stream)
		options := []clientv3.OpOption{clientv3.WithRange(clientv3.GetPrefixRangeEnd(from)), clientv3.WithLimit(pageSize)}
		var kvs []*mvccpb.KeyValue
		for {
			page, ok := r.get(c, from, options...)
			if !ok {
				return
			}
			if kvs == nil {
				options = append(options, clientv3.WithRev(page.Header.Revision))
			}
			if kvs = append(kvs, page.Kvs...); !page.More {
				break
			}
			from = string(kvs[len(kvs)-1].Key) + "\x00"
		}
		r.expectListed("Range", stream, kvs)
	})
}

func rangeStreams(r *run) func() {
	r.writeAll(listedValue)
	return r.eachStream(func(c *clientv3.Client, stream int) {
		if got, ok := once(r, "RangeStream", func(ctx context.Context) (*clientv3.GetResponse, error) {
			chunks, err := c.GetStream(ctx, r.directory(stream), clientv3.WithPrefix())
			if err != nil {
				return nil, err
			}
			return clientv3.GetStreamToGetResponse(chunks)
		}); ok {
			r.expectListed("RangeStream", stream, got.Kvs)
		}
	})
}

func putsAndDeletes(r *run) func() {
	return r.eachItem(func(c *clientv3.Client, item int) {
		if _, ok := r.put(c, r.freshKey(item)); !ok {
			return
		}
		if deleted, ok := once(r, "DeleteRange", func(ctx context.Context) (*clientv3.DeleteResponse, error) {
			return c.Delete(ctx, r.freshKey(item), clientv3.WithPrevKV())
		}); ok {
			r.expect(len(deleted.PrevKvs) == 1 && deleted.PrevKvs[0].Version == 1, "DeleteRange", "a write was lost or repeated")
		}
	})
}

func txns(r *run) func() {
	return r.eachItem(func(c *clientv3.Client, item int) {
		key := r.freshKey(item)
		if created, ok := once(r, "Txn", func(ctx context.Context) (*clientv3.TxnResponse, error) {
			return c.Txn(ctx).If(clientv3.Compare(clientv3.Version(key), "=", 0)).Then(clientv3.OpPut(key, smallValue)).Commit()
		}); ok {
			r.expect(created.Succeeded, "Txn", "the transaction was repeated")
		}
	})
}

func compactions(r *run) func() {
	return r.eachItem(func(c *clientv3.Client, item int) {
		if written, ok := r.put(c, r.key(item)); ok {
			once(r, "Compact", func(ctx context.Context) (any, error) {
				_, err := c.Compact(ctx, written.Header.Revision)
				if errors.Is(err, rpctypes.ErrCompacted) { // Another client has compacted further.
					err = nil
				}
				return nil, err
			})
		}
	})
}

func statuses(r *run) func() {
	return r.eachItem(func(c *clientv3.Client, _ int) {
		if list, ok := retried(r, "MemberList", func(ctx context.Context) (*clientv3.MemberListResponse, error) {
			return c.MemberList(ctx)
		}); ok {
			r.expect(len(list.Members) > 0, "MemberList", "no members")
		}
		if status, ok := retried(r, "Status", func(ctx context.Context) (*pb.StatusResponse, error) {
			return clientv3.RetryMaintenanceClient(c, c.ActiveConnection()).Status(ctx, &pb.StatusRequest{}, waitForReady)
		}); ok {
			r.expect(status.Version != "", "Status", "no version")
		}
	})
}

// hugeSiblings reads and watches a few small keys in a directory that is otherwise huge, and keeps changing.
func hugeSiblings(r *run) func() {
	r.writeSiblings(40, 400_000)
	read := serializableGets(r)
	for range 2 {
		for item := range r.Items {
			r.watch(r.ctx, r.clients[0], r.key(item), clientv3.WithFilterPut())
		}
	}
	return func() {
		r.writeSiblings(4, 300_000)
		for range 3 {
			read()
		}
	}
}

// busySiblings lists a small directory at first, and then reads only its small keys while a large one keeps changing.
func busySiblings(r *run) func() {
	read := serializableGets(r)
	return func() {
		if r.passes == 0 {
			for range 3 {
				r.get(r.clients[0], r.directory(0), clientv3.WithPrefix(), clientv3.WithSerializable())
			}
			return
		}
		for range 10 {
			r.writeSiblings(1, 300_000)
			read()
			time.Sleep(retryWait)
		}
	}
}

func (r *run) writeSiblings(count, size int) {
	for number := range count {
		insist(r, func(ctx context.Context) (*clientv3.PutResponse, error) {
			return r.writer.Put(ctx, fmt.Sprintf("%ssibling-%d", r.directory(0), number), strings.Repeat("v", size))
		})
	}
}
