// RecordSource: a copy of all service records that also lasts through an outage and a restart. The
// proxy's wiring implements it (proxy/mirrored_records.h).
//
// Thread: the host's loop.
#pragma once

#include <cstdint>
#include <functional>

#include "common/base/status.h"
#include "proxy/keys/tree.h"

namespace gatehouse::sources {

class RecordSource {
 public:
  virtual ~RecordSource() = default;

  // Takes the latest state. Returns false if keys() and revision() are certainly unchanged.
  virtual bool refresh() = 0;
  // These three are as of the last refresh(), which must have been called. The keys may include
  // some that are outside the records' prefix.
  virtual const keys::Tree& keys() const = 0;
  virtual int64_t revision() const = 0;
  // Whether a client without credentials may be served from them, or else why not.
  virtual Status availability() const = 0;

  // The listener is called from a later turn when refresh() is due. Null removes it.
  virtual void set_listener(std::function<void()> listener) = 0;
};

}  // namespace gatehouse::sources
