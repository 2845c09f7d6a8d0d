// Workloads of the REST gateway. Each stream is one HTTP/1.1 connection, which handles its items in turn.

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

type restResponse struct {
	ID, Token string
	Kvs       []struct{ Value []byte }
	PrevKv    struct{ Value []byte } `json:"prev_kv"`
	Result    struct{ TTL string }
	Error     any
}

type restClient struct {
	run      *run
	http     http.Client
	endpoint int
	token    string
}

func (r *run) restClients() []*restClient {
	clients := make([]*restClient, r.Streams)
	concurrently(r.Streams, func(stream int) {
		c := &restClient{run: r, http: http.Client{Transport: &http.Transport{}}, endpoint: stream}
		context.AfterFunc(r.ctx, c.http.CloseIdleConnections)
		c.post("cluster/member/list", object{})
		clients[stream] = c
	})
	return clients
}

func (c *restClient) send(ctx context.Context, path string, body object) (decoded restResponse, _ error) {
	encoded, err := json.Marshal(body)
	if err != nil {
		return decoded, err
	}
	url := "http://" + c.run.Endpoints[c.endpoint%len(c.run.Endpoints)] + "/v3/" + path
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(encoded))
	if err != nil {
		return decoded, err
	}
	if c.token != "" {
		request.Header.Set("Authorization", c.token)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return decoded, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && (json.Unmarshal(text, &decoded) != nil || response.StatusCode != http.StatusOK || decoded.Error != nil) {
		err = fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(text))
	}
	return decoded, err
}

func (c *restClient) sendAsUser(ctx context.Context, path string, body object) (restResponse, error) {
	if c.run.User != "" && c.token == "" {
		login, err := c.send(ctx, "auth/authenticate", object{"name": c.run.User, "password": c.run.Password})
		if err != nil {
			return login, err
		}
		c.token = login.Token
	}
	return c.send(ctx, path, body)
}

func (c *restClient) failOver() {
	c.endpoint++
	c.token = ""
}

// post must succeed at once until there has been a fault. REST calls do not wait for a member, so from then on the client
// tries the next endpoint, with a new login, until its deadline.
func (c *restClient) post(path string, body object) (restResponse, bool) {
	return retried(c.run, path, func(ctx context.Context) (restResponse, error) {
		for {
			response, err := c.sendAsUser(ctx, path, body)
			if err == nil || ctx.Err() != nil || c.run.faults.Load() == 0 {
				return response, err
			}
			c.failOver()
			time.Sleep(retryWait)
		}
	})
}

func restCalls(r *run) func() {
	clients := r.restClients()
	return func() {
		concurrently(r.Streams, func(stream int) {
			for _, item := range r.itemsOf(stream) {
				key := []byte(r.freshKey(item))
				if _, ok := clients[stream].post("kv/put", object{"key": key, "value": key}); !ok {
					return
				}
				if got, ok := clients[stream].post("kv/range", object{"key": key}); ok {
					r.expect(len(got.Kvs) == 1 && bytes.Equal(got.Kvs[0].Value, key), "kv/range", "the key is stale")
				}
			}
		})
	}
}

func (c *restClient) renew(leases []string) bool {
	for _, id := range leases {
		renewed, ok := c.post("lease/keepalive", object{"ID": id})
		if !ok {
			return false
		}
		if renewed.Result.TTL == "" {
			c.run.report(lostLease, "LeaseKeepAlive", "the lease is unknown")
			return false
		}
	}
	return true
}

// keepAlive registers the items' keys, and renews their leases after each third of the TTL.
func (c *restClient) keepAlive(items []int) {
	var leases []string
	due := time.Tick(time.Duration(c.run.TTL) * time.Second / 3)
	for _, item := range items {
		granted, ok := c.post("lease/grant", object{"TTL": c.run.TTL})
		if !ok {
			return
		}
		c.post("kv/put", object{"key": []byte(c.run.key(item)), "lease": granted.ID})
		leases = append(leases, granted.ID)
	}
	if c.renew(leases) {
		go func() {
			for range due {
				if !c.renew(leases) {
					return
				}
			}
		}()
	}
}

func restKeepAlives(r *run) func() {
	clients := r.restClients()
	return func() {
		if r.passes == 0 {
			concurrently(r.Streams, func(stream int) { clients[stream].keepAlive(r.itemsOf(stream)) })
		}
		r.expectRegistered(r.writer)
	}
}
