// Operation: one request of v2 as a conversation with a v3 store: it says what to call, is told
// what came of it, and in the end has the answer. It does no I/O and reads no clock.
//
//   Step step = operation->begin();
//   while (Call* call = std::get_if<Call>(&step)) step = operation->resume(…what the call
//   brought…); answer with std::get<Response>(step)
//
// One thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "common/base/status.h"
#include "etcd/v2keys/layout.h"
#include "etcd/v2keys/request.h"
#include "etcd/v2keys/response.h"

namespace gatehouse::v2keys {

// A unary call of etcd's v3 API.
struct Call {
  std::string_view method;  // "/etcdserverpb.KV/Txn"
  std::string message;
};

using Step = std::variant<Call, Response>;

class Operation {
 public:
  virtual ~Operation() = default;

  virtual Step begin() = 0;
  // Of the last Call. `message` is empty unless the status is OK, and not kept.
  virtual Step resume(const Status& status, std::string_view message) = 0;
  // About what it has collected so far, and will need to turn that into the response.
  virtual size_t held_bytes() const { return 0; }
};

// `layout` must outlive it. `now_ms` since 1970: where a ttl starts, and what answers count from.
std::unique_ptr<Operation> make_operation(const Layout& layout, Request request, int64_t now_ms);

}  // namespace gatehouse::v2keys
