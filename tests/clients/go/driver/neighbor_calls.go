// What the heavy client asks for, and the answers that it expects.

package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	listedPrefix  = "/neighbor/listed/"
	writtenPrefix = "/neighbor/written/"
	writtenKeys   = 1000
	listedLease   = 1 // of the keys, if the load lists a lease
)

func listedKey(index int) []byte { return fmt.Appendf(nil, "%s%06d", listedPrefix, index) }

// fill writes the keys of the lists, and returns a revision at which all exist. It then rewrites one, so that a mirror
// cannot answer for that revision.
func fill(f flood) (revision int64, _ error) {
	const txnOps, txnBytes = 128, 1 << 20
	members, err := connect(f)
	if err != nil {
		return 0, err
	}
	var lease int64
	if f.Kind == "lease-keys" {
		lease = listedLease
		grant := &pb.LeaseGrantRequest{ID: lease, TTL: 3600}
		if err := members.invoke(context.Background(), 0, grantMethod, grant, &pb.LeaseGrantResponse{}); err != nil {
			return 0, err
		}
	}
	for index := 0; index < f.Keys; {
		txn := &pb.TxnRequest{}
		for ; index < f.Keys && len(txn.Success) < min(txnOps, txnBytes/f.ValueBytes); index++ {
			// The order of the values differs from that of the keys, so that sorting takes work.
			value := fmt.Appendf(nil, "%-*d", f.ValueBytes, uint32(index)*2654435761)
			put := &pb.PutRequest{Key: listedKey(index), Value: value, Lease: lease}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}
		response := &pb.TxnResponse{}
		if err := members.invoke(context.Background(), 0, txnMethod, txn, response); err != nil {
			return 0, err
		}
		revision = response.Header.Revision
	}
	rewrite := &pb.PutRequest{Key: listedKey(0), Value: make([]byte, f.ValueBytes)}
	return revision, members.invoke(context.Background(), 0, putMethod, rewrite, &pb.PutResponse{})
}

func (n *neighbor) list(ctx context.Context, number int64) error {
	// No two requests are the same, so none can share another's response.
	list := &pb.RangeRequest{Key: []byte(listedPrefix), RangeEnd: fmt.Appendf(nil, "%s~%d", listedPrefix, number),
		Revision: n.Revision, Limit: int64(n.Results)}
	switch n.Kind {
	case "sorted-list":
		list.SortTarget, list.SortOrder = pb.RangeRequest_VALUE, pb.RangeRequest_DESCEND
	case "current-list":
		list.RangeEnd, list.Revision = []byte(clientv3.GetPrefixRangeEnd(listedPrefix)), 0
		list.Limit += number
	}
	called, request := rangeMethod, message(list)
	if n.Kind == "txn-list" {
		called, request = txnMethod, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: list}}}}
	}
	keys, err := n.countKeys(ctx, number, called, request)
	if err == nil && keys != n.Results {
		return fmt.Errorf("%w: a list has %d keys instead of %d", errWrongAnswer, keys, n.Results)
	}
	return err
}

// failToLogIn costs a member as much as the login of yet another user.
func (n *neighbor) failToLogIn(ctx context.Context, number int64) error {
	login := &pb.AuthenticateRequest{Name: n.User, Password: fmt.Sprint("mistyped-", number)}
	err := n.invoke(ctx, number, loginMethod, login, &pb.AuthenticateResponse{})
	if err == nil {
		return fmt.Errorf("%w: a wrong password was accepted", errWrongAnswer)
	}
	if strings.Contains(err.Error(), "authentication failed") {
		return nil
	}
	return err
}

// takeLock joins the queue of a lock that nobody else wants, and asks for its holder, as concurrency.Mutex does.
func (n *neighbor) takeLock(ctx context.Context, number int64) error {
	prefix := fmt.Sprintf("/neighbor/locks/name%d/", number)
	holder := &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), Limit: 1,
		SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_ASCEND}
	txn := &pb.TxnRequest{Success: []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(prefix + "me")}}},
		{Request: &pb.RequestOp_RequestRange{RequestRange: holder}}}}
	return n.invoke(ctx, number, txnMethod, txn, &pb.TxnResponse{})
}

func (n *neighbor) put(number int64) *pb.PutRequest {
	put := &pb.PutRequest{Key: fmt.Append(nil, writtenPrefix, number%int64(cmp.Or(n.WrittenKeys, writtenKeys))), Value: n.value}
	if n.Directories > 1 {
		put.Key = fmt.Appendf(nil, "%s/neighbor%d/key", n.Parent, number%int64(n.Directories))
	}
	if n.MinValueBytes > 0 {
		ratio, share := float64(n.ValueBytes)/float64(n.MinValueBytes), float64(uint32(number)*2654435761)/(1<<32)
		put.Value = n.value[:int(float64(n.MinValueBytes)*math.Pow(ratio, share))]
	}
	return put
}

// putWithIndex also creates a small key. Those outlast a compaction, and leave its free pages in short runs.
func (n *neighbor) putWithIndex(number int64) *pb.TxnRequest {
	index := &pb.PutRequest{Key: fmt.Appendf(nil, "/neighbor/index/%d", number)}
	return &pb.TxnRequest{Success: []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestPut{RequestPut: index}}, {Request: &pb.RequestOp_RequestPut{RequestPut: n.put(number)}}}}
}

func (n *neighbor) send(ctx context.Context, number int64) error {
	switch n.Kind {
	case "put", "watch":
		return n.invoke(ctx, number, putMethod, n.put(number), &pb.PutResponse{})
	case "txn-put":
		return n.invoke(ctx, number, txnMethod, n.putWithIndex(number), &pb.TxnResponse{})
	case "lock":
		return n.takeLock(ctx, number)
	case "lease-keys":
		request := &pb.LeaseTimeToLiveRequest{ID: listedLease, Keys: true}
		return n.invoke(ctx, number, leaseMethod, request, &pb.LeaseTimeToLiveResponse{})
	case "hash":
		return n.invoke(ctx, number, hashMethod, &pb.HashKVRequest{}, &pb.HashKVResponse{})
	case "login":
		response := &pb.AuthenticateResponse{}
		err := n.invoke(ctx, number, loginMethod, &pb.AuthenticateRequest{Name: n.User, Password: n.Password}, response)
		if err == nil && response.Token == "" {
			return fmt.Errorf("%w: a login returned no token", errWrongAnswer)
		}
		return err
	case "failed-login":
		return n.failToLogIn(ctx, number)
	}
	return n.list(ctx, number)
}

// ignoreEvents watches the written keys until the deadline, if there is one, and reads nothing.
func (n *neighbor) ignoreEvents(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if n.DeadlineMs > 0 {
		time.AfterFunc(time.Duration(n.DeadlineMs)*time.Millisecond, cancel)
	}
	create := &pb.WatchCreateRequest{Key: []byte(writtenPrefix), RangeEnd: []byte(writtenPrefix + "~")}
	err := n.watch(ctx, n.numbers.Add(1), &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if err != nil && ctx.Err() == nil {
		n.record(0, err)
	}
	<-ctx.Done()
}

func (n *neighbor) writeAndRead(ctx context.Context) error {
	key, number := []byte("/neighbor/probe"), n.numbers.Add(1)
	if err := n.invoke(ctx, number, putMethod, &pb.PutRequest{Key: key}, &pb.PutResponse{}); err != nil {
		return err
	}
	return n.invoke(ctx, number, rangeMethod, &pb.RangeRequest{Key: key}, &pb.RangeResponse{})
}
