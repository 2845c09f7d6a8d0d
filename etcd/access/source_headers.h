// SourceHeaders: passes x-gatehouse-source and x-gatehouse-age, with which a proxy marks a response
// that may be stale, from the metadata of a call to the HTTP response.
#pragma once

#include <utility>

#include "common/http/exchange.h"
#include "common/rpc/metadata.h"

namespace gatehouse::etcd {

class SourceHeaders {
 public:
  // Takes a call's initial metadata. Of several calls, the last marked one counts.
  void note(const rpc::Metadata& initial) {
    rpc::Metadata marks;
    for (const auto& entry : initial) {
      if (entry.first == "x-gatehouse-source" || entry.first == "x-gatehouse-age") {
        marks.push_back(entry);
      }
    }
    if (!marks.empty()) metadata_ = std::move(marks);
  }

  const rpc::Metadata& metadata() const { return metadata_; }

  void add_to(http::Headers& headers) const {
    if (metadata_.empty()) return;
    for (const auto& [name, value] : metadata_) headers.add(name, value);
    headers.add("access-control-expose-headers", "x-gatehouse-source, x-gatehouse-age");
  }

 private:
  rpc::Metadata metadata_;
};

}  // namespace gatehouse::etcd
