// AnswerCache: the results of look_up() for one state of the index, so that a repeated question
// neither searches nor parses a record. Its owner clears it whenever the index changes.
//
// Thread: one.
#pragma once

#include <cstddef>
#include <string>
#include <unordered_map>

#include "proxy/host/dns/look_up.h"

namespace gatehouse::dns {

class AnswerCache {
 public:
  // A full cache starts again empty.
  static constexpr size_t kMaxBytes = size_t{4} << 20;

  // Null if there is none. Names must match in case too. Results are valid until the next change.
  const Answer* find(const Question& question);
  // An answer that is not reusable is kept only until the next call.
  const Answer& insert(const Question& question, Answer answer);
  void clear();

 private:
  const std::string& key_of(const Question& question);

  std::unordered_map<std::string, Answer> answers_;
  size_t bytes_ = 0;
  Answer single_use_;
  std::string key_;  // reused, to avoid an allocation per query
};

}  // namespace gatehouse::dns
