// Workloads of the Lock and Election services. Their generated code is part of etcd's server module, so the few messages are
// encoded here, as the unknown fields of an empty message.

package main

import (
	"context"
	"path"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

const lockService, electionService = "/v3lockpb.Lock/", "/v3electionpb.Election/"

// encode numbers the fields from 1. Each is an int64 or a string.
func encode(fields ...any) *emptypb.Empty {
	var wire []byte
	for i, field := range fields {
		number := protowire.Number(i + 1)
		if integer, ok := field.(int64); ok {
			wire = protowire.AppendVarint(protowire.AppendTag(wire, number, protowire.VarintType), uint64(integer))
		} else {
			wire = protowire.AppendString(protowire.AppendTag(wire, number, protowire.BytesType), field.(string))
		}
	}
	message := &emptypb.Empty{}
	message.ProtoReflect().SetUnknown(wire)
	return message
}

// payload returns field 2, which follows the header in the responses of both services.
func payload(response *emptypb.Empty) string {
	for wire := response.ProtoReflect().GetUnknown(); len(wire) > 0; {
		number, _, size := protowire.ConsumeField(wire)
		if number == 2 {
			value, _ := protowire.ConsumeString(wire[protowire.SizeTag(number):])
			return value
		}
		wire = wire[size:]
	}
	return ""
}

func (r *run) invoke(c *clientv3.Client, method string, fields ...any) (string, bool) {
	return once(r, path.Base(method), func(ctx context.Context) (string, error) {
		response := &emptypb.Empty{}
		err := c.ActiveConnection().Invoke(ctx, method, encode(fields...), response, waitForReady)
		return payload(response), err
	})
}

// locks passes each lock from one holder to a second one, which waits for it.
func locks(r *run) func() {
	first, second := r.longLeases(), r.longLeases()
	return r.eachItemPooled(func(c *clientv3.Client, item int) {
		key, ok := r.invoke(c, lockService+"Lock", r.freshKey(item), first[item])
		if !ok {
			return
		}
		var released atomic.Bool
		done := make(chan struct{})
		go func() {
			defer close(done)
			if key, ok := r.invoke(c, lockService+"Lock", r.freshKey(item), second[item]); ok {
				r.expect(released.Load(), "Lock", "the lock has two holders")
				r.invoke(c, lockService+"Unlock", key)
			}
		}()
		r.get(c, key) // the holder's work
		released.Store(true)
		if _, ok := r.invoke(c, lockService+"Unlock", key); !ok {
			insist(r, func(ctx context.Context) (any, error) { return r.writer.Delete(ctx, key) })
		}
		<-done
	})
}

func elections(r *run) func() {
	leases := r.longLeases()
	return r.eachItemPooled(func(c *clientv3.Client, item int) {
		name := r.freshKey(item)
		leadership, ok := r.invoke(c, electionService+"Campaign", name, leases[item], "elected")
		if !ok {
			return
		}
		if _, ok = r.invoke(c, electionService+"Proclaim", leadership, "proclaimed"); !ok {
			return
		}
		leader, ok := r.invoke(c, electionService+"Leader", name)
		if !ok {
			return
		}
		if observed, ok := once(r, "Observe", func(ctx context.Context) (string, error) {
			call, err := c.ActiveConnection().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, electionService+"Observe", waitForReady)
			if err != nil {
				return "", err
			}
			call.SendMsg(encode(name)) // RecvMsg reports any error.
			response := &emptypb.Empty{}
			err = call.RecvMsg(response)
			return payload(response), err
		}); ok {
			r.expect(leader != "" && observed == leader, "Observe", "it names another leader")
		}
		r.invoke(c, electionService+"Resign", leadership)
	})
}
