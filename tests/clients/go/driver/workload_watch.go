// Workloads of the Watch service.

package main

import (
	"context"
	"errors"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func (r *run) write(key string) int64 {
	return insist(r, func(ctx context.Context) (*clientv3.PutResponse, error) {
		return r.writer.Put(ctx, key, smallValue)
	}).Header.Revision
}

func (r *run) watchAll(ctx context.Context) []*watcher {
	watchers := make([]*watcher, r.Items)
	r.eachStream(func(c *clientv3.Client, stream int) {
		for _, item := range r.itemsOf(stream) {
			watchers[item] = r.watch(ctx, c, r.key(item))
		}
	})()
	return watchers
}

// deliver writes every key and waits for the events. clientv3 resumes one watch per round trip, so each gets its own deadline.
func (r *run) deliver(watchers []*watcher, value string) []int64 {
	revisions := r.writeAll(value)
	for item, w := range watchers {
		if !w.await(revisions[item]) {
			break
		}
	}
	return revisions
}

func watches(r *run) func() {
	watchers := r.watchAll(r.ctx)
	return func() { r.deliver(watchers, smallValue) }
}

// leaderWatches require a leader, as those of etcdctl and Kubernetes do.
func leaderWatches(r *run) func() {
	watchers := r.watchAll(clientv3.WithRequireLeader(r.ctx))
	return func() { r.deliver(watchers, smallValue) }
}

// rewrittenWatches are leaderWatches whose keys have a history that is much larger than their values.
func rewrittenWatches(r *run) func() {
	watchers := r.watchAll(clientv3.WithRequireLeader(r.ctx))
	return func() {
		if r.passes == 1 {
			for range 5000 / r.Items {
				r.deliver(watchers, strings.Repeat(listedValue, 4))
			}
		}
		r.deliver(watchers, smallValue)
	}
}

// canceledWatches cancels the watches of each stream, and then opens one that must receive an event.
func canceledWatches(r *run) func() {
	r.eachStream(func(c *clientv3.Client, stream int) {
		r.watch(r.ctx, c, r.directory(stream)+"idle") // Without a watch, clientv3 would close the stream.
	})()
	watchers := r.watchAll(r.ctx)
	return r.eachStream(func(c *clientv3.Client, stream int) {
		for _, item := range r.itemsOf(stream) {
			watchers[item].cancel()
		}
		for _, item := range r.itemsOf(stream) {
			for range watchers[item].changed {
			}
		}
		watchers[stream] = r.watch(r.ctx, c, r.freshKey(stream))
		watchers[stream].await(r.write(r.freshKey(stream)))
	})
}

// replayedWatches watch a directory from a past revision and then request progress, as Kubernetes does.
func replayedWatches(r *run) func() {
	revisions := r.writeAll(listedValue)
	return r.eachStream(func(c *clientv3.Client, stream int) {
		items := r.itemsOf(stream)
		last := revisions[items[len(items)-1]]
		w := r.watch(r.ctx, c, r.directory(stream), clientv3.WithPrefix(), clientv3.WithRev(revisions[0]))
		defer w.cancel()
		if w.await(last) {
			w.awaitProgress(last, func() {
				if r.faults.Load() > 0 { // A resumed watch starts at the next revision, and gets no progress until that exists.
					r.write("/elsewhere")
				}
				retried(r, "Watch", func(ctx context.Context) (any, error) { return nil, c.RequestProgress(ctx) })
			})
		}
	})
}

// pipelinedWatches creates all watches of a stream without waiting, and then cancels them in the same way.
func pipelinedWatches(r *run) func() {
	return r.eachStream(func(c *clientv3.Client, stream int) {
		once(r, "Watch", func(ctx context.Context) (any, error) {
			call, err := pb.NewWatchClient(c.ActiveConnection()).Watch(ctx, waitForReady)
			if err != nil {
				return nil, err
			}
			var creations, cancellations []*pb.WatchRequest
			for _, item := range r.itemsOf(stream) {
				creations = append(creations, &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
					CreateRequest: &pb.WatchCreateRequest{Key: []byte(r.key(item))}}})
			}
			created, err := exchange(call, creations)
			if err != nil {
				return nil, err
			}
			for i, response := range created {
				if response.Canceled {
					return nil, errors.New(response.CancelReason)
				}
				r.expect(response.Created && response.WatchId == int64(i), "Watch", "the creations are out of order")
				cancellations = append(cancellations, &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{
					CancelRequest: &pb.WatchCancelRequest{WatchId: response.WatchId}}})
			}
			canceled, err := exchange(call, cancellations)
			for i, response := range canceled {
				r.expect(response.Canceled && response.WatchId == created[i].WatchId, "Watch", "the cancellations are out of order")
			}
			return nil, err
		})
	})
}

// exchange sends the requests without waiting, and returns the response to each.
func exchange(call pb.Watch_WatchClient, requests []*pb.WatchRequest) (responses []*pb.WatchResponse, _ error) {
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for _, request := range requests {
			call.Send(request) // Recv reports any error.
		}
	}()
	for len(responses) < len(requests) {
		response, err := call.Recv()
		if err != nil {
			return nil, err
		}
		if response.Created || response.Canceled {
			responses = append(responses, response)
		}
	}
	<-sent
	return responses, nil
}

// watchDirectories opens two watches on each directory, which makes a proxy mirror it.
func (r *run) watchDirectories() {
	for range 2 {
		r.eachStream(func(c *clientv3.Client, stream int) { r.watch(r.ctx, c, r.directory(stream), clientv3.WithPrefix()) })()
	}
}

// watchedGets reads watched keys linearizably after a write elsewhere.
func watchedGets(r *run) func() {
	r.watchDirectories()
	read := gets(r)
	return func() {
		r.write("/elsewhere")
		read()
	}
}

// quietWatches expects periodic progress notifications for a key whose neighbors change.
func quietWatches(r *run) func() {
	r.watchDirectories()
	return r.eachStream(func(c *clientv3.Client, stream int) {
		w := r.watch(r.ctx, c, r.directory(stream)+"quiet", clientv3.WithProgressNotify())
		defer w.cancel()
		w.awaitProgress(r.write(r.key(stream)), func() { r.write(r.key(stream)) })
	})
}

// quietPrefixes has two watchers on each item's prefix, while only another key changes.
func quietPrefixes(r *run) func() {
	for range 2 {
		r.eachItem(func(c *clientv3.Client, item int) { r.watch(r.ctx, c, r.key(item)+"/", clientv3.WithPrefix()) })()
	}
	return func() {
		for range 20 {
			r.write("/elsewhere")
			time.Sleep(retryWait)
		}
	}
}

// largeValues has two watchers on each key, which is rewritten with 100 kB again and again.
func largeValues(r *run) func() {
	first, second := r.watchAll(r.ctx), r.watchAll(r.ctx)
	return func() {
		for range 200 {
			for item, revision := range r.deliver(first, strings.Repeat("v", 100_000)) {
				second[item].await(revision)
			}
		}
	}
}

// getsAfterEvents reads both keys of a transaction serializably as soon as the event of one has arrived. One member never
// returns an older value.
func getsAfterEvents(r *run) func() {
	watchers := r.watchAll(r.ctx)
	return r.eachItem(func(c *clientv3.Client, item int) {
		keys := []string{r.key(item) + "-config", r.key(item)}
		for range 30 {
			revision := insist(r, func(ctx context.Context) (*clientv3.TxnResponse, error) {
				return r.writer.Txn(ctx).Then(clientv3.OpPut(keys[0], smallValue), clientv3.OpPut(keys[1], smallValue)).Commit()
			}).Header.Revision
			if !watchers[item].await(revision) {
				return
			}
			for read := range 24 { // A proxy mirrors only keys that are read more often than written.
				if got, ok := r.get(c, keys[read%2], clientv3.WithSerializable()); ok {
					r.expect(len(got.Kvs) == 1 && got.Kvs[0].ModRevision >= revision, "Range", "the key is older than its event")
				}
			}
		}
	})
}
