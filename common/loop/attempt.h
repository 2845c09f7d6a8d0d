// Attempt: the handle of an asynchronous lookup or connection attempt.
#pragma once

namespace gatehouse::loop {

// Destroying it cancels the attempt, and its callback does not run. It may be destroyed inside that
// callback.
class Attempt {
 public:
  virtual ~Attempt() = default;
};

}  // namespace gatehouse::loop
