#include "member/bootstrap/ask_peers.h"

#include <memory>
#include <utility>

#include "common/loop/event_loop.h"
#include "common/net/tcp_dialer.h"
#include "member/peers/peers.h"

namespace gatehouse::member {

Result<transport::Fetched> ask_peers(const Options& options, const std::vector<std::string>& urls,
                                     const std::string& path, const tls::ReloadingContext* dialing,
                                     const transport::FetchOptions& limits) {
  loop::EventLoop loop;
  net::TcpDialer dialer(loop, peer_dialer_options(options, dialing));
  transport::ConnectionPool pool(loop, dialer);
  Result<transport::Fetched> answer = internal_error("no endpoint was contacted");
  std::unique_ptr<transport::Fetch> fetch =
      transport::fetch(loop, pool, urls, path, limits, [&](Result<transport::Fetched> fetched) {
        answer = std::move(fetched);
        fetch.reset();
        loop.stop();
      });
  loop.run();
  return answer;
}

}  // namespace gatehouse::member
