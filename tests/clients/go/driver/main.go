// The driver for etcd's Go client. ../../drivers.py describes the protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

type request struct {
	ID, Limit, TTL           int64
	Op, Endpoint, Key, Value string
	Prefix                   string
	Prefixes                 []string
	Lease                    clientv3.LeaseID `json:",string"`

	Target        string // of a link
	DelayMs, Rate int64
	Settings      settings // of a workload
	Flood         flood
	Bystanders    bystanderSettings
}

type object = map[string]any

var (
	output  sync.Mutex
	unlocks sync.Map // by lease
)

func (r request) send(kind string, value any) {
	output.Lock()
	defer output.Unlock()
	if json.NewEncoder(os.Stdout).Encode(object{"id": r.ID, kind: value}) != nil {
		os.Exit(1)
	}
}

func (r request) reply(result any, err error) {
	if err != nil {
		r.send("error", err.Error())
	} else {
		r.send("result", result)
	}
}

func (r request) unknown() error { return fmt.Errorf("unknown operation %q", r.Op) }

func entry(kv *mvccpb.KeyValue) []any {
	if kv == nil {
		return nil
	}
	return []any{string(kv.Key), kv.ModRevision, crc32.ChecksumIEEE(kv.Value)}
}

func listing(count int64, kvs []*mvccpb.KeyValue) object {
	entries := []any{}
	for _, kv := range kvs {
		entries = append(entries, entry(kv))
	}
	return object{"count": count, "kvs": entries}
}

func answer(revision int64, lists ...object) object {
	return object{"revision": revision, "lists": append([]object{}, lists...)}
}

func txn(c *clientv3.Client, r request) (any, error) {
	var ops []clientv3.Op
	if r.Key != "" {
		ops = append(ops, clientv3.OpPut(r.Key, r.Value))
	}
	for _, prefix := range r.Prefixes {
		ops = append(ops, clientv3.OpGet(prefix, clientv3.WithPrefix()))
	}
	response, err := c.Txn(c.Ctx()).Then(ops...).Commit()
	if err != nil {
		return nil, err
	}
	var lists []object
	for _, result := range response.Responses {
		if got := result.GetResponseRange(); got != nil {
			lists = append(lists, listing(got.Count, got.Kvs))
		}
	}
	return answer(response.Header.Revision, lists...), nil
}

func watch(c *clientv3.Client, r request) error {
	for response := range c.Watch(c.Ctx(), r.Prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify()) {
		if err := response.Err(); err != nil {
			return err
		}
		if response.Created {
			r.send("started", true)
		}
		for _, event := range response.Events {
			r.send("event", []any{entry(event.Kv), entry(event.PrevKv)})
		}
	}
	return errors.New("the watch ended")
}

func lease(c *clientv3.Client, r request) error {
	granted, err := c.Grant(c.Ctx(), r.TTL)
	if err != nil {
		return err
	}
	if _, err = c.Put(c.Ctx(), r.Key, "", clientv3.WithLease(granted.ID)); err != nil {
		return err
	}
	renewals, err := c.KeepAlive(c.Ctx(), granted.ID)
	if err != nil {
		return err
	}
	r.send("started", true)
	for renewal := range renewals {
		r.send("event", renewal.TTL)
	}
	return errors.New("the lease is lost")
}

func lock(c *clientv3.Client, r request) error {
	session, err := concurrency.NewSession(c, concurrency.WithLease(r.Lease))
	if err != nil {
		return err
	}
	defer session.Orphan()
	mutex := concurrency.NewMutex(session, r.Key)
	unlocks.Store(r.Lease, mutex.Unlock)
	return mutex.Lock(c.Ctx())
}

func execute(c *clientv3.Client, r request) (any, error) {
	switch r.Op {
	case "list":
		response, err := c.Get(c.Ctx(), r.Prefix, clientv3.WithPrefix(), clientv3.WithLimit(r.Limit))
		if err != nil {
			return nil, err
		}
		return answer(response.Header.Revision, listing(response.Count, response.Kvs)), nil
	case "delete":
		response, err := c.Delete(c.Ctx(), r.Prefix, clientv3.WithPrefix(), clientv3.WithPrevKV())
		if err != nil {
			return nil, err
		}
		return answer(response.Header.Revision, listing(response.Deleted, response.PrevKvs)), nil
	case "txn":
		return txn(c, r)
	case "watch":
		return nil, watch(c, r)
	case "lease":
		return nil, lease(c, r)
	case "lock":
		return true, lock(c, r)
	case "unlock":
		unlock, _ := unlocks.Load(r.Lease)
		return true, unlock.(func(context.Context) error)(c.Ctx())
	case "close":
		return true, c.Close()
	}
	return nil, r.unknown()
}

func newClient(endpoint string) (*clientv3.Client, error) {
	login, address, found := strings.Cut(endpoint, "@")
	if !found {
		return clientv3.NewFromURL(endpoint)
	}
	user, password, _ := strings.Cut(login, ":")
	return clientv3.New(clientv3.Config{Endpoints: []string{address}, Username: user, Password: password})
}

func main() {
	controls := map[string]func(request) (any, error){"link": controlLink, "workload": controlWorkload,
		"neighbor": controlNeighbor, "bystanders": controlBystanders}
	clients := map[string]*clientv3.Client{}
	input := json.NewDecoder(os.Stdin)
	for input.More() {
		var r request
		err := input.Decode(&r)
		if family, _, _ := strings.Cut(r.Op, "-"); err == nil && controls[family] != nil {
			go func() { r.reply(controls[family](r)) }()
			continue
		}
		if err == nil && clients[r.Endpoint] == nil {
			clients[r.Endpoint], err = newClient(r.Endpoint)
		}
		if err != nil {
			panic(err)
		}
		client := clients[r.Endpoint]
		if r.Op == "close" {
			delete(clients, r.Endpoint)
		}
		go func() { r.reply(execute(client, r)) }()
	}
}
