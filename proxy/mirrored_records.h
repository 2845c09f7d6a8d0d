// MirroredRecords: gives the host's DNS server the service records of a mirror.
//
// A mirror already resumes its watch after a restart, proves its contents, notices a restore and
// keeps a copy on disk, so DNS does none of that itself.
//
// Thread: the executor's.
#pragma once

#include <memory>
#include <string>

#include "proxy/host/sources/record_source.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::proxy {

class MirroredRecords final : public sources::RecordSource {
 public:
  // `mirrors` has an internal one. Both outlive it.
  MirroredRecords(env::Executor& executor, const mirror::Mirrors& mirrors);
  ~MirroredRecords() override;

  bool refresh() override;
  const keys::Tree& keys() const override { return view_->tree; }
  int64_t revision() const override { return view_->revision; }
  Status availability() const override;
  void set_listener(std::function<void()> listener) override { listener_ = std::move(listener); }

 private:
  bool is_readable(const mirror::Mirror& mirror) const;

  env::Executor& executor_;
  const mirror::MirrorsOptions& options_;
  mirror::MirrorList::Items candidates_;  // those that have all the records, the smallest first
  const mirror::Mirror* source_ = nullptr;
  std::shared_ptr<const mirror::View> view_;
  std::function<void()> listener_;
  const std::shared_ptr<mirror::Wake> wake_;
};

// Why authentication keeps DNS from answering. Empty if it does not, or if DNS is off. Any thread.
std::string dns_access_problem(const mirror::Mirrors& mirrors);

}  // namespace gatehouse::proxy
