// KeptRecords: adds the kept instances (proxy/kept/kept_instances.h) to the keys of a mirror.
//
// Thread: the host's executor.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "proxy/kept/kept_instances.h"
#include "proxy/mirror/tree.h"

namespace gatehouse::dns {

class KeptRecords {
 public:
  // `on_change` is called from a later turn when merge() may have another result for the same keys.
  KeptRecords(kept::Host& host, std::function<void()> on_change);

  void use(std::string_view path) { instances_.use(path); }
  // `live` are the mirror's current keys. The added entries have no revision.
  mirror::Tree merge(const mirror::Tree& live);

 private:
  mirror::Tree live_;
  mirror::Tree added_;  // reused, so that the index does not see them change
  kept::KeptInstances instances_;
};

}  // namespace gatehouse::dns
