#include "proxy/identity/certificate_users.h"

#include <string>

#include "common/web/stream_decorator.h"
#include "etcd/access/credentials.h"

namespace gatehouse::identity {
namespace {

class StreamWithTicket final : public web::StreamDecorator {
 public:
  StreamWithTicket(http::ServerStream& stream, const std::string& ticket, const StartRequest& start)
      : StreamDecorator(stream), request_(stream.request()) {
    request_.headers.add("authorization", ticket);
    start_handler(start);
  }
  ~StreamWithTicket() override { destroy_handler(); }

 private:
  const http::RequestHead& request() const override { return request_; }

  http::RequestHead request_;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_as_certificate_user(http::ServerStream& stream,
                                                               const Voucher& voucher,
                                                               const StartRequest& start) {
  const etcd::Credentials caller = etcd::credentials_of(stream);
  if (caller.kind != etcd::Credentials::Kind::kCertificate || caller.value.empty()) {
    return start(stream);
  }
  return std::make_unique<StreamWithTicket>(stream, voucher.ticket_for(caller.value), start);
}

}  // namespace gatehouse::identity
