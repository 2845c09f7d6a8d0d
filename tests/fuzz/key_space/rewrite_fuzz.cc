// Foreign bytes as any RPC's messages, on their way in and back: what comes out is a message again,
// and no key of it is outside of the namespace.
//
// Input: one byte for the RPC, the rest is the message.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "proto/rpc.pb.h"
#include "proxy/advertise/record.h"
#include "proxy/api/methods.h"
#include "proxy/key_space/rewrite.h"

namespace gatehouse::key_space {
namespace {

void run(std::string_view input) {
  if (input.empty()) return;
  static const KeySpace keys("/n/");
  const auto rpcs = proxy::api::all_rpcs();
  const proxy::api::Rpc& rpc = rpcs[static_cast<uint8_t>(input.front()) % rpcs.size()];
  const Rewrite rewrite = rewrite_of("/" + std::string(rpc.service) + "/" + std::string(rpc.name));
  const std::string_view message = input.substr(1);
  if (rewrite.request != nullptr) {
    const Result<std::string> rewritten = rewrite.request(keys, message);
    if (rewritten.ok() && rpc.name == "Range") {
      etcdserverpb::RangeRequest request;
      CHECK(request.ParseFromString(*rewritten));
      CHECK(request.key().empty() || keys.contains(request.key()));
      CHECK(request.range_end().empty() || request.range_end() == "/n0" ||
            keys.contains(request.range_end()));
    }
  }
  if (rewrite.response != nullptr) {
    const Result<std::string> rewritten = rewrite.response(keys, message);
    // What has been stripped once holds no key of the namespace, unless it was there twice.
    if (rewritten.ok()) CHECK(rewrite.response(keys, *rewritten).ok());
  }
  (void)advertise::record_address(message);
}

}  // namespace
}  // namespace gatehouse::key_space

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  gatehouse::key_space::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
