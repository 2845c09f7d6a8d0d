// A client's Watch stream through a proxy in memory.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "proto/rpc.pb.h"
#include "tests/proxy/api/small_proxy.h"

namespace gatehouse::proxy::api::testing {

struct WatchClient {
  WatchClient(rpc::testing::Rig& rig, SmallProxy& proxy, const rpc::CallOptions& options = {})
      : rig_(rig) {
    recorder.call = proxy.target.start("/etcdserverpb.Watch/Watch", options, recorder);
  }
  void send(const etcdserverpb::WatchRequest& request) {
    recorder.call->send(request.SerializeAsString());
    rig_.sim.run_until_idle();
  }
  void create(const std::string& key, int64_t id = 0) {
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    request.mutable_create_request()->set_watch_id(id);
    send(request);
  }
  std::vector<etcdserverpb::WatchResponse> responses() const {
    std::vector<etcdserverpb::WatchResponse> all(recorder.messages.size());
    for (size_t i = 0; i < all.size(); ++i) {
      EXPECT_TRUE(all[i].ParseFromString(recorder.messages[i]));
    }
    return all;
  }
  // "id@revision", but for the first answer to each request.
  std::string told() const {
    std::string text;
    for (const etcdserverpb::WatchResponse& response : responses()) {
      for (const mvccpb::Event& event : response.events()) {
        text += std::to_string(response.watch_id()) + "@" +
                std::to_string(event.kv().mod_revision()) + " ";
      }
      EXPECT_FALSE(response.canceled()) << response.ShortDebugString();
    }
    return text;
  }

  rpc::testing::Rig& rig_;
  rpc::testing::Recorder recorder;
};

}  // namespace gatehouse::proxy::api::testing
