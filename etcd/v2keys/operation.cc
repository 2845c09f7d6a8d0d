#include "etcd/v2keys/operation.h"

#include <utility>

#include "etcd/v2keys/delete.h"
#include "etcd/v2keys/put.h"
#include "etcd/v2keys/read.h"

namespace gatehouse::v2keys {

std::unique_ptr<Operation> make_operation(const Layout& layout, Request request, int64_t now_ms) {
  switch (request.method) {
    case Method::kPut:
      return std::make_unique<Put>(layout, std::move(request), now_ms);
    case Method::kPost:
      return std::make_unique<PutInOrder>(layout, std::move(request), now_ms);
    case Method::kDelete:
      return std::make_unique<Delete>(layout, std::move(request), now_ms);
    case Method::kGet:
      // With quorum, etcd does not wait.
      if (request.wait && !request.quorum) {
        return std::make_unique<Wait>(layout, std::move(request), now_ms);
      }
      break;
    case Method::kHead:
      break;
  }
  return std::make_unique<Read>(layout, std::move(request), now_ms);
}

}  // namespace gatehouse::v2keys
