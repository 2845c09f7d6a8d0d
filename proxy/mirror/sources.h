// Sources: the history and the members that a mirror's contents came from.
//
// A member is usually replaced because its data was wrong, so what it has sent is suspect. And when
// members return to another history one by one, connections survive that HistoryCheck trusts. One
// linearizable MemberList shows both. Pure.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

namespace gatehouse::mirror {

class Sources {
 public:
  static std::string request();

  void add_member(uint64_t id) {
    if (id != 0) members_.insert(id);
  }
  // False if the response shows another history or lacks a source. Otherwise notes its history.
  bool confirm(std::string_view response);
  // 0: unknown, as with etcd.
  uint64_t history_id() const { return history_id_; }

 private:
  std::set<uint64_t> members_;
  uint64_t history_id_ = 0;
};

}  // namespace gatehouse::mirror
