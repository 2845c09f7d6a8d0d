package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

const prefix = "k/" // of the keys that the clients share

// Settings of a load. Some clients are bound to one member or proxy each, so that one which has been cut off or deposed is
// asked as well; the others know all members.
type Settings struct {
	Seed    int64
	Clients int
	Keys    int
	Pace    time.Duration
	Members []string
	Proxies []string
	Churn   bool
}

// Kind of a call.
type Kind int

const (
	Get   Kind = iota
	Stale      // a serializable read
	Put
	Swap // a transaction: puts if the key has the expected value, else gets
)

// Reads tells whether calls of this kind never write.
func (k Kind) Reads() bool { return k == Get || k == Stale }

// Call is one call of one client. Values are unique over all calls; "" stands for a key that is not there.
type Call struct {
	Client  int
	Road    int64 // the connection by which it was answered; 0: not known, or by any member
	Kind    Kind
	Key     string
	Value   string // Put, Swap: what is written
	Expect  string // Swap
	Begin   time.Duration
	End     time.Duration
	Err     error  // the outcome is not known (of a read: there is none)
	Swapped bool   // Swap: written
	Found   string // Get, Swap that did not write: what was read
	Mod     int64  // the revision of Found
	Rev     int64  // the header's revision
}

// Writes tells whether the call is known to have written.
func (c *Call) Writes() bool {
	return c.Err == nil && (c.Kind == Put || c.Kind == Swap && c.Swapped)
}

// Load is a running load.
type Load struct {
	Watchers  []*Watcher          // one at each proxy
	Churn     *Churn              // or nil
	Histories map[string]*Watcher // by member; only with Churn, whose compactions rule out a watch at the end
	settings  Settings
	began     time.Time
	stop      context.CancelFunc
	running   sync.WaitGroup
	mutex     sync.Mutex
	history   []*Call
}

// Dial makes a client as a user's program would; it is not heard from.
func Dial(endpoints ...string) (*clientv3.Client, error) {
	return dial(nil, endpoints...)
}

func dial(connections *connections, endpoints ...string) (*clientv3.Client, error) {
	config := clientv3.Config{Endpoints: endpoints, DialTimeout: 2 * time.Second, DialKeepAliveTime: 2 * time.Second,
		DialKeepAliveTimeout: time.Second, Logger: zap.NewNop()}
	if connections != nil {
		config.DialOptions = []grpc.DialOption{grpc.WithStatsHandler(connections)}
	}
	return clientv3.New(config)
}

// connections counts those of a client, which come and go behind its back: what it may expect of the order of serializable
// reads ends with each.
type connections struct{ made atomic.Int64 }

func (c *connections) HandleConn(_ context.Context, event stats.ConnStats) {
	if _, begins := event.(*stats.ConnBegin); begins {
		c.made.Add(1)
	}
}
func (*connections) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (*connections) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (*connections) HandleRPC(context.Context, stats.RPCStats)                         {}

// StartLoad starts the clients.
func StartLoad(settings Settings) (*Load, error) {
	ctx, stop := context.WithCancel(context.Background())
	load := &Load{settings: settings, began: time.Now(), stop: stop}
	for _, proxy := range settings.Proxies {
		watcher, err := StartWatcher(context.Background(), proxy, prefix)
		if err != nil {
			return nil, err
		}
		load.Watchers = append(load.Watchers, watcher)
	}
	if settings.Churn {
		if err := load.startChurn(); err != nil {
			return nil, err
		}
	}
	roads := [][]string{settings.Members}
	for _, address := range append(append([]string(nil), settings.Members...), settings.Proxies...) {
		roads = append(roads, []string{address})
	}
	for i := 0; i < settings.Clients; i++ {
		road := roads[i%len(roads)]
		connections := &connections{}
		client, err := dial(connections, road...)
		if err != nil {
			return nil, err
		}
		if len(road) > 1 {
			connections = nil
		}
		load.running.Add(1)
		go func() {
			defer load.running.Done()
			defer client.Close()
			load.run(ctx, i, client, connections)
		}()
	}
	return load, nil
}

func (l *Load) startChurn() (err error) {
	l.Histories = map[string]*Watcher{}
	watchers := append([]*Watcher(nil), l.Watchers...)
	for _, member := range l.settings.Members {
		if l.Histories[member], err = StartWatcher(context.Background(), member, ""); err != nil {
			return err
		}
		watchers = append(watchers, l.Histories[member])
	}
	l.Churn, err = StartChurn(l.settings, watchers)
	return err
}

// Stop ends the clients, each after its call under way, and returns all calls. The watchers go on.
func (l *Load) Stop() []*Call {
	l.stop()
	l.running.Wait()
	return l.history
}

func (l *Load) run(ctx context.Context, number int, client *clientv3.Client, connections *connections) {
	random := rand.New(rand.NewSource(l.settings.Seed*1000 + int64(number)))
	seen := map[string]string{} // what this client last knew of each key
	for n := 0; ctx.Err() == nil; n++ {
		call := &Call{Client: number, Key: fmt.Sprintf("%s%d", prefix, random.Intn(l.settings.Keys))}
		switch draw := random.Intn(100); {
		case draw < 30:
			call.Kind = Get
		case draw < 45:
			call.Kind = Stale
		case draw < 80:
			call.Kind = Put
		default:
			call.Kind = Swap
			call.Expect = seen[call.Key]
		}
		if !call.Kind.Reads() {
			call.Value = fmt.Sprintf("%d.%d", number, n)
		}
		limit := time.Duration(300+random.Intn(2500)) * time.Millisecond
		if connections != nil {
			call.Road = connections.made.Load()
		}
		l.call(client, call, limit)
		if connections != nil && connections.made.Load() != call.Road {
			call.Road = 0
		}
		switch {
		case call.Writes():
			seen[call.Key] = call.Value
		case call.Err == nil:
			seen[call.Key] = call.Found
		}
		l.mutex.Lock()
		l.history = append(l.history, call)
		l.mutex.Unlock()
		time.Sleep(time.Duration(random.Int63n(int64(2*l.settings.Pace) + 1)))
	}
}

// A call that has begun is finished even when the load is stopped.
func (l *Load) call(client *clientv3.Client, call *Call, limit time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	call.Begin = time.Since(l.began)
	var found *clientv3.GetResponse
	switch call.Kind {
	case Get, Stale:
		var options []clientv3.OpOption
		if call.Kind == Stale {
			options = append(options, clientv3.WithSerializable())
		}
		found, call.Err = client.Get(ctx, call.Key, options...)
		if call.Err == nil {
			call.Rev = found.Header.Revision
		}
	case Put:
		answer, err := client.Put(ctx, call.Key, call.Value)
		if call.Err = err; err == nil {
			call.Rev = answer.Header.Revision
		}
	case Swap:
		condition := clientv3.Compare(clientv3.Value(call.Key), "=", call.Expect)
		if call.Expect == "" {
			condition = clientv3.Compare(clientv3.CreateRevision(call.Key), "=", 0)
		}
		answer, err := client.Txn(ctx).If(condition).Then(clientv3.OpPut(call.Key, call.Value)).
			Else(clientv3.OpGet(call.Key)).Commit()
		if call.Err = err; err == nil {
			call.Rev, call.Swapped = answer.Header.Revision, answer.Succeeded
			if !call.Swapped {
				if rangeResponse := answer.Responses[0].GetResponseRange(); rangeResponse != nil {
					found = (*clientv3.GetResponse)(rangeResponse)
				} else {
					call.Err = errors.New("a transaction's answer without the range it asked for")
				}
			}
		}
	}
	call.End = time.Since(l.began)
	if call.Err == nil && found != nil && len(found.Kvs) > 0 {
		call.Found, call.Mod = string(found.Kvs[0].Value), found.Kvs[0].ModRevision
	}
}
