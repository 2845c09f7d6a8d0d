package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Each lease has one key with this prefix, so every revision still has exactly one event.
const leasePrefix = "lease/"

// Churn runs beside a Load. It compacts, grants and ends leases, and opens and abandons streams on every member and proxy.
type Churn struct {
	client    *clientv3.Client
	stop      context.CancelFunc
	running   sync.WaitGroup
	compactTo int64      // the highest revision requested so far
	wrong     chan error // at most one per goroutine
}

// StartChurn never compacts an event that one of the watchers has yet to receive.
func StartChurn(settings Settings, watchers []*Watcher) (*Churn, error) {
	all, err := Dial(settings.Members...)
	if err != nil {
		return nil, err
	}
	addresses := slices.Concat(settings.Members, settings.Proxies)
	ctx, stop := context.WithCancel(context.Background())
	churn := &Churn{client: all, stop: stop, wrong: make(chan error, len(addresses)+1)}
	churn.repeat(ctx, time.Second, func(ctx context.Context) error {
		churn.compactTo = math.MaxInt64
		for _, watcher := range watchers {
			churn.compactTo = min(churn.compactTo, watcher.Revision())
		}
		churn.compact(ctx)
		return nil
	})
	for i, address := range addresses {
		client, err := Dial(address)
		if err != nil {
			return nil, err
		}
		random := rand.New(rand.NewSource(settings.Seed*1000 - int64(i) - 1))
		churn.repeat(ctx, 200*time.Millisecond, func(ctx context.Context) error { return useLease(ctx, client, random) })
	}
	return churn, nil
}

// A step returns an error only for a wrong answer. Failed calls are expected during faults.
func (c *Churn) repeat(ctx context.Context, pause time.Duration, step func(context.Context) error) {
	c.running.Go(func() {
		for ctx.Err() == nil {
			limited, cancel := context.WithTimeout(ctx, 5*time.Second)
			err := step(limited)
			cancel()
			if err != nil {
				c.wrong <- err
				return
			}
			time.Sleep(pause)
		}
	})
}

func (c *Churn) compact(ctx context.Context) bool {
	if c.compactTo == 0 {
		return true
	}
	_, err := c.client.Compact(ctx, c.compactTo)
	return err == nil || errors.Is(err, rpctypes.ErrCompacted)
}

// useLease attaches a key to a new lease, and then revokes the lease or lets it expire.
func useLease(ctx context.Context, client *clientv3.Client, random *rand.Rand) error {
	lease, err := client.Grant(ctx, 2)
	if err != nil {
		return nil
	}
	key := fmt.Sprintf("%s%x", leasePrefix, lease.ID)
	client.Watch(ctx, leasePrefix, clientv3.WithPrefix(), clientv3.WithPrevKV()) // canceled with events in flight
	_, _ = client.Put(ctx, key, "held", clientv3.WithLease(lease.ID))
	_, _ = client.KeepAliveOnce(ctx, lease.ID)
	_, _ = client.TimeToLive(ctx, lease.ID, clientv3.WithAttachedKeys())
	if random.Intn(2) == 0 {
		return nil
	}
	if _, err := client.Revoke(ctx, lease.ID); err != nil {
		return nil
	}
	if found, err := client.Get(ctx, key); err == nil && found.Count != 0 {
		return fmt.Errorf("%v returned %s after its lease was revoked", client.Endpoints(), key)
	}
	return nil
}

// Finish stops the churn and checks that the keys of the remaining leases expire.
func (c *Churn) Finish(ctx context.Context) error {
	c.stop()
	c.running.Wait()
	if len(c.wrong) > 0 {
		return <-c.wrong
	}
	// Otherwise a delayed compaction could take effect while the members' hashes are compared.
	for !c.compact(ctx) {
		if ctx.Err() != nil {
			return errors.New("no compaction is accepted after the last fault")
		}
	}
	for ctx.Err() == nil {
		if left, err := c.client.Get(ctx, leasePrefix, clientv3.WithPrefix()); err == nil && left.Count == 0 {
			return nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return errors.New("keys remain although their leases are not renewed")
}
