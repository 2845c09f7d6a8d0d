// The driver for the etcd3 package. ../drivers.py describes the protocol.
'use strict';

const readline = require('node:readline');
const { setTimeout: delay } = require('node:timers/promises');
const zlib = require('node:zlib');
const { Etcd3, EtcdLockFailedError } = require('etcd3');

const LOCK_POLL_MS = 250;
const LOCK_TTL_S = 600;
const clients = new Map();
const locks = new Map();

const entry = kv => (kv ? [kv.key.toString(), Number(kv.mod_revision), zlib.crc32(kv.value)] : null);
const listing = (count, kvs) => ({ count: Number(count), kvs: kvs.map(entry) });
const answer = (response, ...lists) => ({ revision: Number(response.header.revision), lists });

function connect(endpoint) {
  // The default policies repeat writes that may have been applied, and report the result of the repetition.
  const once = { execute: async call => call() };
  const { username, password } = new URL(`http://${endpoint}`);
  const client = new Etcd3({
    hosts: endpoint.split('@').at(-1),
    auth: username ? { username, password } : undefined,
    faultHandling: { global: once, host: () => once },
    grpcOptions: { 'grpc.max_receive_message_length': -1, 'grpc.use_local_subchannel_pool': 1 },
  });
  return { client, cleanups: [] };
}

const operations = {
  async list({ client, prefix, limit = 0 }) {
    const response = await client.getAll().prefix(prefix).limit(limit).exec();
    return answer(response, listing(response.count, response.kvs));
  },

  async delete({ client, prefix }) {
    const { request_delete_range: request } = await client.delete().prefix(prefix).op();
    const response = await client.kv.deleteRange({ ...request, prev_kv: true });
    return answer(response, listing(response.deleted, response.prev_kvs));
  },

  async txn({ client, prefixes, key, value }) {
    const steps = prefixes.map(prefix => client.getAll().prefix(prefix).op());
    if (key) steps.unshift(client.put(key).value(value).op());
    const response = await client.kv.txn({ success: await Promise.all(steps) });
    const ranges = response.responses.map(result => result.response_range).filter(Boolean);
    return answer(response, ...ranges.map(got => listing(got.count, got.kvs)));
  },

  watch({ client, cleanups, prefix }, send) {
    const watcher = client.watch().prefix(prefix).withPreviousKV().watcher();
    cleanups.push(() => watcher.cancel());
    watcher.on('connected', () => send({ started: true }));
    watcher.on('data', ({ events }) => events.forEach(event => send({ event: [entry(event.kv), entry(event.prev_kv)] })));
    return new Promise((_, reject) => watcher.on('error', reject));
  },

  lease({ client, cleanups, key, ttl }, send) {
    const lease = client.lease(ttl);
    cleanups.push(() => lease.release());
    lease.on('keepaliveSucceeded', renewal => send({ event: Number(renewal.TTL) }));
    return new Promise((_, reject) => {
      lease.on('lost', reject);
      lease.put(key).value('').exec().then(() => send({ started: true }), reject);
    });
  },

  // This library's lock is a single key with a lease of its own, and fails instead of waiting.
  async lock({ client, key, lease }, send) {
    for (;;) {
      try {
        locks.set(lease, await client.lock(key).ttl(LOCK_TTL_S).acquire());
        return;
      } catch (error) {
        if (!(error instanceof EtcdLockFailedError)) throw error;
      }
      send({ started: true });
      await delay(LOCK_POLL_MS);
    }
  },

  unlock: ({ lease }) => locks.get(lease).release(),

  async close({ client, cleanups, endpoint }) {
    clients.delete(endpoint);
    await Promise.allSettled(cleanups.map(cleanup => cleanup()));
    client.close();
  },
};

readline.createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', async line => {
  const request = JSON.parse(line);
  const send = reply => console.log(JSON.stringify({ id: request.id, ...reply }));
  if (!clients.has(request.endpoint)) clients.set(request.endpoint, connect(request.endpoint));
  try {
    send({ result: (await operations[request.op]({ ...request, ...clients.get(request.endpoint) }, send)) ?? true });
  } catch (error) {
    send({ error: String(error) });
  }
});
