#include "member/apply/cost.h"

#include <algorithm>
#include <array>
#include <vector>

namespace gatehouse::apply {

int64_t txn_cost(const etcdserverpb::TxnRequest& txn) {
  struct Node {
    const etcdserverpb::TxnRequest* txn;
    size_t parent;
    size_t parent_branch;
    std::array<int64_t, 2> costs;  // of its branches

    int64_t cost() const { return std::max(costs[0], costs[1]); }
  };
  std::vector<Node> nodes{{&txn, 0, 0, {}}};  // parents precede their children
  for (size_t i = 0; i < nodes.size(); ++i) {
    for (size_t branch = 0; branch < 2; ++branch) {
      for (const auto& op : branch == 0 ? nodes[i].txn->success() : nodes[i].txn->failure()) {
        if (op.has_request_txn()) nodes.push_back({&op.request_txn(), i, branch, {}});
        if (!op.has_request_put()) continue;
        const etcdserverpb::PutRequest& put = op.request_put();
        nodes[i].costs[branch] += put_cost({.key = put.key(), .value = put.value()});
      }
    }
  }
  for (size_t i = nodes.size() - 1; i > 0; --i) {
    nodes[nodes[i].parent].costs[nodes[i].parent_branch] += nodes[i].cost();
  }
  return nodes.front().cost();
}

}  // namespace gatehouse::apply
