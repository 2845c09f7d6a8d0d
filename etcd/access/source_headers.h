// SourceHeaders: passes what a proxy says about the source of a read from the metadata of a call to
// the HTTP response. x-gatehouse-source and x-gatehouse-age mark a response that may be stale.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "common/http/exchange.h"
#include "common/rpc/metadata.h"

namespace gatehouse::etcd {

// "hit" if the proxy's cache has served a read, and "miss" if a member has.
inline constexpr std::string_view kCacheHeader = "x-gatehouse-cache";

class SourceHeaders {
 public:
  // Whether a call's initial metadata says who has answered it.
  static bool has_source(const rpc::Metadata& initial) {
    return rpc::find(initial, kCacheHeader) || rpc::find(initial, "x-gatehouse-source");
  }

  // Takes a call's initial metadata. Of several calls, the last marked one counts.
  void note(const rpc::Metadata& initial) {
    rpc::Metadata marks;
    for (const auto& entry : initial) {
      if (entry.first == "x-gatehouse-source" || entry.first == "x-gatehouse-age") {
        marks.push_back(entry);
      } else if (entry.first == kCacheHeader) {
        cache_ = entry.second;
      }
    }
    if (!marks.empty()) metadata_ = std::move(marks);
  }

  // The marks of a response that may be stale.
  const rpc::Metadata& metadata() const { return metadata_; }

  void add_to(http::Headers& headers) const {
    if (metadata_.empty() && cache_.empty()) return;
    if (!cache_.empty()) headers.add(kCacheHeader, cache_);
    for (const auto& [name, value] : metadata_) headers.add(name, value);
    headers.add("access-control-expose-headers",
                "x-gatehouse-cache, x-gatehouse-source, x-gatehouse-age");
  }

 private:
  rpc::Metadata metadata_;
  std::string cache_;
};

}  // namespace gatehouse::etcd
