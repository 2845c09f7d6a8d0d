// Connections: to the endpoints of one client. The network of the whole process is one thread,
// which is never ended: main leaves without it.
//
// Any thread, one at a time for each Call's read().
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "ctl/client/call.h"
#include "ctl/client/rpc.h"

namespace gatehouse::ctl {

class Connections {
 public:
  // Connects to all endpoints. InvalidArgument: the credentials cannot be used.
  static Result<std::unique_ptr<Connections>> open(const ClientOptions& options);
  ~Connections();  // ends the calls that are under way
  Connections(const Connections&) = delete;
  Connections& operator=(const Connections&) = delete;

  // The call goes to the endpoints by turns, to the first that is connected. One that ends for want
  // of a connection says why each endpoint has none.
  std::shared_ptr<Call> start(CallPlan plan);

  void send(const std::shared_ptr<Call>& call, std::string message);
  void half_close(const std::shared_ptr<Call>& call);
  bool read(const std::shared_ptr<Call>& call, std::string& message);
  void end(const std::shared_ptr<Call>& call, Status why);

 private:
  class Loop;
  Connections();
  // Made, used and destroyed by the network's thread only.
  const std::shared_ptr<std::unique_ptr<Loop>> loop_;
};

}  // namespace gatehouse::ctl
