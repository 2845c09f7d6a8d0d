// Runs a workload and records the problems that its application sees. ../../workloads.py describes the operations.

package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// The kinds of problem.
const (
	failedCall   = "error"
	lostLease    = "lost lease"
	missingEvent = "missing event"
	wrongAnswer  = "wrong answer"
)

const (
	opsPerTxn = 100
	poolSize  = 200
	longTTL   = 600 // for leases that are not meant to expire
	retryWait = 200 * time.Millisecond
)

var (
	smallValue = strings.Repeat("v", 64)
	// Calls that bypass clientv3 wait for a connection, as its own do.
	waitForReady = grpc.WaitForReady(true)
	// A member's own answer, or the end of the connection. Any other error is someone's decision to stop waiting.
	unavoidable = regexp.MustCompile(`etcdserver: |connection reset|EOF|broken pipe|closed|closing`)
)

// Each function prepares its workload and returns one pass over the items.
var workloads = map[string]func(*run) func(){
	"get": gets, "serializable-get": serializableGets, "list": lists, "range-stream": rangeStreams,
	"put-delete": putsAndDeletes, "txn": txns, "compact": compactions, "status": statuses,
	"lease": leaseLifecycles, "keep-alive": keepAlives, "keep-alive-pipeline": pipelinedKeepAlives,
	"watch": watches, "watch-leader": leaderWatches, "watch-cancel": canceledWatches, "watch-pipeline": pipelinedWatches,
	"watch-replay": replayedWatches, "watched-get": watchedGets, "huge-siblings": hugeSiblings, "busy-siblings": busySiblings,
	"watch-rewritten": rewrittenWatches, "watch-quiet": quietWatches, "get-after-event": getsAfterEvents,
	"concurrent-get": concurrentGets, "watch-quiet-prefixes": quietPrefixes, "watch-large-values": largeValues,
	"lock": locks, "election": elections, "rest": restCalls, "rest-keep-alive": restKeepAlives,
	"repeated-put": repeatedPuts, "impatient-put": impatientPuts, "rest-repeated-put": repeatedRestPuts, "mutex": mutexes,
}

type settings struct {
	Name, Prefix, User, Password string
	Endpoints, Members           []string
	Items, Streams               int
	TTL, DeadlineS               int64
	Scattered                    bool
}

type problem struct{ kind, operation, detail string }

type run struct {
	settings
	ctx     context.Context
	stop    context.CancelFunc
	clients []*clientv3.Client
	writer  *clientv3.Client // another application, which reaches the members without a link or a proxy
	pass    func()
	passes  int // completed so far

	gate    sync.RWMutex // locked while a fault that closes connections is injected
	faults  atomic.Int64
	stalled atomic.Bool // a member is stalled, or the cluster has yet to recover from that

	mutex    sync.Mutex
	problems map[problem]int
}

func (r *run) deadline() time.Duration { return time.Duration(r.DeadlineS) * time.Second }

// directory contains the keys of one stream.
func (r *run) directory(stream int) string { return fmt.Sprintf("%s%d/", r.Prefix, stream) }

func (r *run) key(item int) string {
	key := fmt.Sprintf("%s%04d", r.directory(item%r.Streams), item)
	if r.Scattered {
		key += "/key"
	}
	return key
}

// freshKey is not affected by a write of an earlier pass whose outcome is unknown.
func (r *run) freshKey(item int) string { return fmt.Sprintf("%s-%d", r.key(item), r.passes) }

func (r *run) itemsOf(stream int) (items []int) {
	for item := stream; item < r.Items; item += r.Streams {
		items = append(items, item)
	}
	return items
}

func concurrently(count int, body func(int)) {
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { body(i) })
	}
	group.Wait()
}

// eachItem returns a pass that handles all items at once.
func (r *run) eachItem(body func(c *clientv3.Client, item int)) func() {
	return func() { concurrently(r.Items, func(item int) { body(r.clients[item%r.Streams], item) }) }
}

// eachItemPooled is for calls that cost etcd a connection or a watch each. With a thousand at once, it would time out by itself.
func (r *run) eachItemPooled(body func(c *clientv3.Client, item int)) func() {
	slots := make(chan struct{}, poolSize)
	return r.eachItem(func(c *clientv3.Client, item int) {
		slots <- struct{}{}
		body(c, item)
		<-slots
	})
}

func (r *run) eachStream(body func(c *clientv3.Client, stream int)) func() {
	return func() { concurrently(r.Streams, func(stream int) { body(r.clients[stream], stream) }) }
}

func (r *run) report(kind, operation, detail string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.problems[problem{kind, operation, detail}]++
}

func (r *run) expect(condition bool, operation, otherwise string) {
	if !condition {
		r.report(wrongAnswer, operation, otherwise)
	}
}

// retried makes a call that its client repeats by itself, so no fault excuses an error.
func retried[T any](r *run, operation string, call func(context.Context) (T, error)) (T, bool) {
	ctx, cancel := context.WithTimeout(r.ctx, r.deadline())
	defer cancel()
	response, err := call(ctx)
	if err != nil {
		r.report(failedCall, operation, err.Error())
	}
	return response, err == nil
}

// beginWrite waits until a write may start. The function that it returns tells whether a fault excuses that write's error.
func (r *run) beginWrite() (excuses func(error) bool) {
	r.gate.RLock()
	defer r.gate.RUnlock()
	faults, stalled := r.faults.Load(), r.stalled.Load()
	return func(err error) bool {
		return (stalled || r.faults.Load() != faults) && unavoidable.MatchString(err.Error())
	}
}

// once makes a call that no client repeats: a write or a raw stream.
func once[T any](r *run, operation string, call func(context.Context) (T, error)) (T, bool) {
	excuses := r.beginWrite()
	expiry := time.Now().Add(r.deadline())
	ctx, cancel := context.WithDeadline(r.ctx, expiry)
	defer cancel()
	response, err := call(ctx)
	if err != nil && (!excuses(err) || time.Now().After(expiry)) {
		r.report(failedCall, operation, err.Error())
	}
	return response, err == nil
}

// insist repeats a call without which the workload cannot continue. If it keeps failing, the driver exits.
func insist[T any](r *run, call func(context.Context) (T, error)) T {
	ctx, cancel := context.WithTimeout(context.Background(), 2*r.deadline())
	defer cancel()
	for {
		response, err := call(ctx)
		if err == nil {
			return response
		}
		if ctx.Err() != nil {
			panic(err)
		}
		time.Sleep(retryWait)
	}
}

// writeAll has the writer put every item's key at least once, and returns each item's revision.
func (r *run) writeAll(value string) (revisions []int64) {
	var puts []clientv3.Op
	for item := range r.Items {
		puts = append(puts, clientv3.OpPut(r.key(item), value))
	}
	for batch := range slices.Chunk(puts, opsPerTxn) {
		response := insist(r, func(ctx context.Context) (*clientv3.TxnResponse, error) {
			return r.writer.Txn(ctx).Then(batch...).Commit()
		})
		revisions = append(revisions, slices.Repeat([]int64{response.Header.Revision}, len(batch))...)
	}
	return revisions
}

// longLeases has the writer grant one lease per item.
func (r *run) longLeases() []int64 {
	leases := make([]int64, r.Items)
	concurrently(r.Items, func(item int) {
		leases[item] = int64(insist(r, func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
			return r.writer.Grant(ctx, longTTL)
		}).ID)
	})
	return leases
}

// connect returns a client that has logged in and made a call. Failed attempts on the route under test are problems.
func (r *run) connect(endpoints []string) *clientv3.Client {
	return insist(r, func(ctx context.Context) (*clientv3.Client, error) {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: endpoints, Username: r.User, Password: r.Password, DialTimeout: r.deadline(), Logger: zap.NewNop(),
		})
		if err == nil {
			context.AfterFunc(r.ctx, func() { client.Close() })
			_, err = client.MemberList(ctx)
		}
		if err != nil && slices.Equal(endpoints, r.Endpoints) {
			r.report(failedCall, "connect", err.Error())
		}
		return client, err
	})
}

func prepare(given settings) *run {
	r := &run{settings: given, problems: map[problem]int{}, clients: make([]*clientv3.Client, given.Streams)}
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.writer = r.connect(r.Members)
	if !strings.HasPrefix(r.Name, "rest") {
		concurrently(r.Streams, func(stream int) { r.clients[stream] = r.connect(r.Endpoints) })
	}
	r.pass = workloads[r.Name](r)
	return r
}

func (r *run) problemRows() [][]any {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	rows := [][]any{}
	for each, count := range r.problems {
		rows = append(rows, []any{each.kind, each.operation, each.detail, count})
	}
	return rows
}

var currentRun atomic.Pointer[run]

func controlWorkload(command request) (any, error) {
	r := currentRun.Load()
	switch command.Op {
	case "workload-prepare":
		currentRun.Store(prepare(command.Settings))
	case "workload-pass":
		began := time.Now()
		r.pass()
		r.passes++
		return time.Since(began).Seconds(), nil
	case "workload-hold":
		r.gate.Lock()
		r.faults.Add(1)
	case "workload-release":
		r.gate.Unlock()
	case "workload-stall":
		r.stalled.Store(true)
		r.faults.Add(1)
	case "workload-resume":
		r.stalled.Store(false)
	case "workload-stop":
		r.stop()
	case "workload-problems":
		return r.problemRows(), nil
	default:
		return nil, command.unknown()
	}
	return true, nil
}
