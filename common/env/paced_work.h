// PacedWork: work that takes a while, done in order of arrival, for a short part of each turn.
// A hundred lists that arrive together would else hold up all else that their loop has to do: what
// watchers are to be told, others' small requests.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <list>

#include "common/env/executor.h"

namespace gatehouse::env {

class PacedWork final : private TurnEndHook {
 public:
  // Of a turn, from the first piece on. One that was begun goes to its end.
  static constexpr uint64_t kTurnUs = 500;

  class Item {
   public:
    Item() = default;
    Item(const Item&) = delete;
    Item& operator=(const Item&) = delete;

   protected:
    virtual ~Item() { leave(); }
    // Its turn has come.
    virtual void on_turn() = 0;
    // It is not to be done any more.
    void leave();

   private:
    friend class PacedWork;
    PacedWork* owner_ = nullptr;  // while it waits
    std::list<Item*>::iterator place_;
  };

  explicit PacedWork(Executor& executor)
      : executor_(executor), next_turn_(executor, [this] { go_on(); }) {}
  ~PacedWork() override;  // nothing waits

  // True: it can be done now. Otherwise on_turn() comes in a later turn.
  bool begin(Item& item);

 private:
  void on_turn_end() override { began_us_ = 0; }
  bool time_left();
  void go_on();

  Executor& executor_;
  Timer next_turn_;
  std::list<Item*> waiting_;
  uint64_t began_us_ = 0;  // 0: nothing was done in this turn
};

}  // namespace gatehouse::env
