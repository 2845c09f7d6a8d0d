#include "etcd/gateway/on_behalf.h"

#include "etcd/gateway/exchange.h"
#include "etcd/transcode/envelope.h"

namespace gatehouse::gateway {

web::Answer error_answer(const Status& status) {
  return error_answer(status, transcode::error_body(status));
}

}  // namespace gatehouse::gateway
