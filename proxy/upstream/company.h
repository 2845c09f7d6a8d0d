// Company: whether a call of questions.h should wait another turn for more readers. Those that one
// answer has released tend to return together, and can then share the next question too. Nobody waits
// while the loop is idle: a turn that brings no reader ends the wait.
//
// Pure; one thread.
#pragma once

#include <cstddef>
#include <utility>

namespace gatehouse::upstream {

class Company {
 public:
  // Called at the end of each turn while a question could be sent.
  bool is_complete(size_t readers) {
    if (readers < expected_ && std::exchange(gathered_, readers) != readers) return false;
    if (readers < expected_) expected_ = 0;
    gathered_ = 0;
    return true;
  }

  // `readers` have been answered, or have arrived meanwhile. Not all are expected: where clients ask
  // at their own pace, each question would wait for more than the last.
  void on_answer(size_t readers) { expected_ = readers * 7 / 8; }

 private:
  size_t expected_ = 0;
  size_t gathered_ = 0;  // a turn ago
};

}  // namespace gatehouse::upstream
