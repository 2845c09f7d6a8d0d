// Registers an instance of a service under a lease, or follows the instances that are registered.
//
//   discovery register web 10.0.0.1:80
//   discovery watch web
#include <grpcpp/grpcpp.h>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "proto/rpc.grpc.pb.h"

namespace {

namespace pb = etcdserverpb;
using Channel = std::shared_ptr<grpc::Channel>;

constexpr int64_t kTtlSeconds = 5;  // how long a crashed instance stays registered

// The context of a call that must not wait forever.
struct Call : grpc::ClientContext {
  Call() { set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(kTtlSeconds)); }
};

bool succeeded(const grpc::Status& status) {
  if (!status.ok()) std::cerr << "call failed: " << status.error_message() << '\n';
  return status.ok();
}

// Returns the ID of a new lease that holds the key, or 0.
int64_t put_with_lease(const Channel& channel, const std::string& key, const std::string& value) {
  Call grant_call;
  pb::LeaseGrantRequest grant;
  pb::LeaseGrantResponse lease;
  grant.set_ttl(kTtlSeconds);
  if (!succeeded(pb::Lease::NewStub(channel)->LeaseGrant(&grant_call, grant, &lease))) return 0;
  Call put_call;
  pb::PutRequest put;
  pb::PutResponse response;
  put.set_key(key);
  put.set_value(value);
  put.set_lease(lease.id());
  return succeeded(pb::KV::NewStub(channel)->Put(&put_call, put, &response)) ? lease.id() : 0;
}

// Returns false if the lease has expired. A failed call does not prove that.
bool renew(const Channel& channel, int64_t lease) {
  Call call;
  pb::LeaseKeepAliveRequest request;
  pb::LeaseKeepAliveResponse response;
  request.set_id(lease);
  const auto stub = pb::Lease::NewStub(channel);
  const auto stream = stub->LeaseKeepAlive(&call);
  const bool answered = stream->Write(request) && stream->Read(&response);
  stream->WritesDone();
  succeeded(stream->Finish());
  return !answered || response.ttl() > 0;
}

// Runs until one of the blocked `signals` arrives.
int register_instance(const Channel& channel, const std::string& prefix, const std::string& address,
                      const sigset_t& signals) {
  const timespec interval{.tv_sec = kTtlSeconds / 3, .tv_nsec = 0};
  int64_t lease = 0;
  do {
    if (lease != 0 && renew(channel, lease)) continue;
    lease = put_with_lease(channel, prefix + address, address);
    if (lease != 0) std::cout << "registered " << address << '\n';
  } while (sigtimedwait(&signals, nullptr, &interval) < 0);

  // Revoking the lease deletes the key, so the watchers need not wait for the TTL.
  Call call;
  pb::LeaseRevokeRequest revoke;
  pb::LeaseRevokeResponse response;
  revoke.set_id(lease);
  if (!succeeded(pb::Lease::NewStub(channel)->LeaseRevoke(&call, revoke, &response))) return 1;
  std::cout << "unregistered " << address << '\n';
  return 0;
}

// A local copy of a service's instances.
struct Instances {
  std::string name;
  std::string prefix;
  std::set<std::string> keys;
  int64_t revision = 0;  // at which `keys` is complete; 0 if they have to be listed

  // The first key after those that begin with the prefix, which ends in a slash.
  std::string range_end() const { return prefix.substr(0, prefix.size() - 1) + '0'; }

  void print() const {
    std::string text;
    for (const std::string& key : keys)
      text += (text.empty() ? "" : " ") + key.substr(prefix.size());
    std::cout << name << " [" << text << "]\n";
  }
};

bool list(const Channel& channel, Instances& instances) {
  Call call;
  pb::RangeRequest request;
  pb::RangeResponse response;
  request.set_key(instances.prefix);
  request.set_range_end(instances.range_end());
  if (!succeeded(pb::KV::NewStub(channel)->Range(&call, request, &response))) return false;
  instances.keys.clear();
  for (const mvccpb::KeyValue& pair : response.kvs()) instances.keys.insert(pair.key());
  instances.revision = response.header().revision();
  instances.print();
  return true;
}

// Applies the changes after `instances.revision`, until the watch ends.
void watch(const Channel& channel, Instances& instances) {
  grpc::ClientContext call;
  call.AddMetadata("hasleader", "true");  // a member that is cut off must end the watch
  pb::WatchRequest request;
  request.mutable_create_request()->set_key(instances.prefix);
  request.mutable_create_request()->set_range_end(instances.range_end());
  request.mutable_create_request()->set_start_revision(instances.revision + 1);
  const auto stub = pb::Watch::NewStub(channel);
  const auto stream = stub->Watch(&call);
  stream->Write(request);
  pb::WatchResponse response;
  while (stream->Read(&response) && !response.canceled()) {
    for (const mvccpb::Event& event : response.events()) {
      if (event.type() == mvccpb::Event::PUT) {
        instances.keys.insert(event.kv().key());
      } else {
        instances.keys.erase(event.kv().key());
      }
      instances.revision = event.kv().mod_revision();
      instances.print();
    }
  }
  if (response.canceled()) call.TryCancel();  // the server leaves the stream open
  const grpc::Status status = stream->Finish();
  if (response.compact_revision() != 0) {
    std::cerr << "revision " << instances.revision + 1 << " was compacted; listing again\n";
    instances.revision = 0;
  } else {
    std::cerr << "the watch has ended: "
              << (response.canceled() ? response.cancel_reason() : status.error_message()) << '\n';
  }
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  const bool registers = words.size() == 3 && words[0] == "register";
  if (!registers && (words.size() != 2 || words[0] != "watch")) {
    std::cerr << "usage: discovery register NAME ADDRESS | discovery watch NAME\n";
    return 2;
  }
  // gRPC's threads inherit the mask, so it is set before the channel exists.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  if (registers) pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  std::cout << std::unitbuf;
  const char* endpoint = std::getenv("ETCD_ENDPOINT");
  const Channel channel = grpc::CreateChannel(endpoint != nullptr ? endpoint : "127.0.0.1:23790",
                                              grpc::InsecureChannelCredentials());
  const std::string prefix = "/services/" + words[1] + '/';
  if (registers) return register_instance(channel, prefix, words[2], signals);
  for (Instances instances{.name = words[1], .prefix = prefix};;) {
    if (instances.revision != 0 || list(channel, instances)) watch(channel, instances);
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}
