// etcd's key space in memory, with its history. The fake servers of the unit tests add the methods,
// delays and faults that their subjects need.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "etcd/errors.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd::testing {

class FakeKeys {
 public:
  using Pairs = std::map<std::string, mvccpb::KeyValue>;

  static bool in_range(const std::string& key, const std::string& first, const std::string& end) {
    if (end.empty()) return key == first;
    return key >= first && (key < end || end == std::string(1, '\0'));
  }

  // Writes return the revision of the store afterwards.
  int64_t put(const std::string& key, const std::string& value, int64_t lease = 0) {
    mvccpb::KeyValue& pair = pairs[key];
    ++revision;
    if (pair.key().empty()) pair.set_create_revision(revision);
    pair.set_key(key);
    pair.set_value(value);
    pair.set_lease(lease);
    pair.set_mod_revision(revision);
    pair.set_version(pair.version() + 1);
    record(mvccpb::Event::PUT, pair);
    return revision;
  }
  int64_t remove(const std::string& key) {
    return pairs.contains(key) ? remove_together({key}) : revision;
  }
  int64_t revoke(int64_t lease) {
    const std::vector<std::string> attached = keys_of(lease);
    return attached.empty() ? revision : remove_together(attached);
  }

  std::vector<std::string> keys_of(int64_t lease) const {
    std::vector<std::string> attached;
    for (const auto& [key, pair] : pairs) {
      if (pair.lease() == lease) attached.push_back(key);
    }
    return attached;
  }

  // The pairs in the request's range at its revision, before any filter or limit.
  std::vector<mvccpb::KeyValue> select(const etcdserverpb::RangeRequest& request) const {
    const bool past = request.revision() > 0 && request.revision() < revision;
    const Pairs earlier = past ? pairs_at(request.revision()) : Pairs();
    const Pairs& all = past ? earlier : pairs;
    std::vector<mvccpb::KeyValue> found;
    for (auto it = all.lower_bound(request.key());
         it != all.end() && in_range(it->first, request.key(), request.range_end()); ++it) {
      found.push_back(it->second);
    }
    return found;
  }

  // Sorts only by key or by the revision of creation.
  void range(const etcdserverpb::RangeRequest& request,
             etcdserverpb::RangeResponse& response) const {
    std::vector<mvccpb::KeyValue> found = select(request);
    response.mutable_header()->set_revision(revision);
    response.set_count(std::ssize(found));
    if (request.count_only()) return;
    if (request.sort_target() == etcdserverpb::RangeRequest::CREATE) {
      std::ranges::stable_sort(found, {}, &mvccpb::KeyValue::create_revision);
    }
    if (request.sort_order() == etcdserverpb::RangeRequest::DESCEND) std::ranges::reverse(found);
    for (mvccpb::KeyValue& pair : found) {
      const int64_t newest = request.max_create_revision();
      if (pair.mod_revision() < request.min_mod_revision()) continue;
      if (newest != 0 && pair.create_revision() > newest) continue;
      if (request.limit() != 0 && response.kvs_size() == request.limit()) {
        return response.set_more(true);
      }
      if (request.keys_only()) {
        pair.clear_value();
        pair.clear_lease();
      }
      response.add_kvs()->Swap(&pair);
    }
  }

  // Unlike in etcd, each write of a transaction has a revision of its own.
  Status transact(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response) {
    response.set_succeeded(
        std::ranges::all_of(request.compare(), [this](const auto& each) { return holds(each); }));
    const auto& operations = response.succeeded() ? request.success() : request.failure();
    for (const etcdserverpb::RequestOp& operation : operations) {
      const int64_t lease = operation.request_put().lease();
      if (lease != 0 && !has_lease(lease)) return errors::kLeaseNotFound.status();
    }
    for (const etcdserverpb::RequestOp& operation : operations) {
      GATEHOUSE_RETURN_IF_ERROR(execute(operation, *response.add_responses()));
    }
    response.mutable_header()->set_revision(revision);
    return {};
  }

  int64_t revision = 1;
  Pairs pairs;
  std::vector<mvccpb::Event> history;
  std::function<void(const mvccpb::Event&)> on_event = [](const mvccpb::Event&) {};
  std::function<bool(int64_t)> has_lease = [](int64_t) { return true; };

 private:
  int64_t remove_together(const std::vector<std::string>& keys) {
    ++revision;
    for (const std::string& key : keys) {
      pairs.erase(key);
      mvccpb::KeyValue tombstone;
      tombstone.set_key(key);
      tombstone.set_mod_revision(revision);
      record(mvccpb::Event::DELETE, tombstone);
    }
    return revision;
  }

  void record(mvccpb::Event::EventType type, const mvccpb::KeyValue& pair) {
    mvccpb::Event event;
    event.set_type(type);
    *event.mutable_kv() = pair;
    history.push_back(event);
    on_event(event);
  }

  Pairs pairs_at(int64_t past) const {
    Pairs earlier;
    for (const mvccpb::Event& event : history) {
      if (event.kv().mod_revision() > past) continue;
      earlier[event.kv().key()] = event.kv();
      if (event.type() == mvccpb::Event::DELETE) earlier.erase(event.kv().key());
    }
    return earlier;
  }

  bool holds(const etcdserverpb::Compare& compare) const {
    etcdserverpb::RangeRequest request;
    request.set_key(compare.key());
    request.set_range_end(compare.range_end());
    const std::vector<mvccpb::KeyValue> found = select(request);
    if (found.empty()) return holds_for(compare, {});
    return std::ranges::all_of(found, [&](const auto& pair) { return holds_for(compare, pair); });
  }

  static bool holds_for(const etcdserverpb::Compare& compare, const mvccpb::KeyValue& pair) {
    const auto as_asked = [&](const auto& actual, const auto& expected) {
      if (compare.result() == etcdserverpb::Compare::GREATER) return actual > expected;
      if (compare.result() == etcdserverpb::Compare::LESS) return actual < expected;
      return (actual == expected) == (compare.result() == etcdserverpb::Compare::EQUAL);
    };
    switch (compare.target()) {
      case etcdserverpb::Compare::VALUE:
        return as_asked(pair.value(), compare.value());
      case etcdserverpb::Compare::MOD:
        return as_asked(pair.mod_revision(), compare.mod_revision());
      case etcdserverpb::Compare::CREATE:
        return as_asked(pair.create_revision(), compare.create_revision());
      case etcdserverpb::Compare::VERSION:
        return as_asked(pair.version(), compare.version());
      default:
        return as_asked(pair.lease(), compare.lease());
    }
  }

  Status execute(const etcdserverpb::RequestOp& operation, etcdserverpb::ResponseOp& answer) {
    if (operation.has_request_txn()) {
      return transact(operation.request_txn(), *answer.mutable_response_txn());
    }
    if (operation.has_request_put()) {
      const etcdserverpb::PutRequest& write = operation.request_put();
      const std::string value =
          write.ignore_value() ? pairs.at(write.key()).value() : write.value();
      put(write.key(), value, write.lease());
      answer.mutable_response_put();
    } else if (operation.has_request_delete_range()) {
      remove(operation.request_delete_range().key());
      answer.mutable_response_delete_range();
    } else {
      range(operation.request_range(), *answer.mutable_response_range());
    }
    return {};
  }
};

}  // namespace gatehouse::etcd::testing
