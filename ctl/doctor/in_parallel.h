// Runs blocking calls side by side, so that unresponsive members cost one timeout in total.
#pragma once

#include <future>
#include <vector>

namespace gatehouse::ctl {

// The results of `function` for each item, in order.
template <typename Items, typename Function>
auto in_parallel(const Items& items, const Function& function) {
  using Value = decltype(function(*items.begin()));
  std::vector<std::future<Value>> futures;
  futures.reserve(items.size());
  for (const auto& item : items) {
    futures.push_back(std::async(std::launch::async, [&] { return function(item); }));
  }
  std::vector<Value> values;
  values.reserve(futures.size());
  for (std::future<Value>& future : futures) values.push_back(future.get());
  return values;
}

}  // namespace gatehouse::ctl
