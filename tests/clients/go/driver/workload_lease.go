// Workloads of the Lease service.

package main

import (
	"context"
	"errors"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// register puts the key on a new lease.
func (r *run) register(c *clientv3.Client, key string, ttl int64) (clientv3.LeaseID, bool) {
	granted, ok := retried(r, "LeaseGrant", func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
		return c.Grant(ctx, ttl)
	})
	if !ok {
		return clientv3.NoLease, false
	}
	_, ok = r.put(c, key, clientv3.WithLease(granted.ID))
	return granted.ID, ok
}

func (r *run) expectRegistered(c *clientv3.Client) {
	if got, ok := r.get(c, r.Prefix, clientv3.WithPrefix(), clientv3.WithCountOnly()); ok {
		for range r.Items - int(got.Count) {
			r.report(lostLease, "LeaseKeepAlive", "its key is gone")
		}
	}
}

func leaseLifecycles(r *run) func() {
	return r.eachItemPooled(func(c *clientv3.Client, item int) {
		id, ok := r.register(c, r.freshKey(item), longTTL)
		if !ok {
			return
		}
		retried(r, "LeaseKeepAlive", func(ctx context.Context) (any, error) { return c.KeepAliveOnce(ctx, id) })
		if left, ok := retried(r, "LeaseTimeToLive", func(ctx context.Context) (*clientv3.LeaseTimeToLiveResponse, error) {
			return c.TimeToLive(ctx, id)
		}); ok && left.TTL <= 0 {
			r.report(lostLease, "LeaseTimeToLive", "the lease is unknown")
		}
		if item == 0 {
			retried(r, "LeaseLeases", func(ctx context.Context) (any, error) {
				_, err := c.Leases(ctx)
				if err != nil && strings.Contains(err.Error(), "this proxy serves one namespace") {
					err = nil // The refusal is that proxy's answer.
				}
				return nil, err
			})
		}
		once(r, "LeaseRevoke", func(ctx context.Context) (any, error) {
			_, err := c.Revoke(ctx, id)
			if r.faults.Load() > 0 && errors.Is(err, rpctypes.ErrLeaseNotFound) { // clientv3 repeats this write.
				err = nil
			}
			return nil, err
		})
	})
}

// keepAlives registers the keys in its first pass, and counts them in every pass.
func keepAlives(r *run) func() {
	start := r.eachItem(func(c *clientv3.Client, item int) {
		id, ok := r.register(c, r.key(item), r.TTL)
		if !ok {
			return
		}
		renewals, err := c.KeepAlive(r.ctx, id)
		if err != nil {
			r.report(failedCall, "LeaseKeepAlive", err.Error())
			return
		}
		<-renewals
		go func() {
			for range renewals {
			}
			r.report(lostLease, "LeaseKeepAlive", "clientv3 gave it up")
		}()
	})
	return func() {
		if r.passes == 0 {
			start()
		}
		r.expectRegistered(r.clients[0])
	}
}

// pipelinedKeepAlives sends all renewals of a stream without waiting, and expects the responses in the same order.
func pipelinedKeepAlives(r *run) func() {
	leases := r.longLeases()
	return r.eachStream(func(c *clientv3.Client, stream int) {
		once(r, "LeaseKeepAlive", func(ctx context.Context) (any, error) {
			call, err := pb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(ctx, waitForReady)
			if err != nil {
				return nil, err
			}
			go func() {
				for _, item := range r.itemsOf(stream) {
					call.Send(&pb.LeaseKeepAliveRequest{ID: leases[item]}) // Recv reports any error.
				}
			}()
			for _, item := range r.itemsOf(stream) {
				renewed, err := call.Recv()
				if err != nil {
					return nil, err
				}
				r.expect(renewed.ID == leases[item], "LeaseKeepAlive", "the responses are out of order")
				if renewed.TTL <= 0 {
					r.report(lostLease, "LeaseKeepAlive", "the lease is unknown")
				}
			}
			return nil, nil
		})
	})
}
