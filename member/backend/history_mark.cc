#include "member/backend/history_mark.h"

#include <span>
#include <utility>

#include "member/backend/durable_backend.h"
#include "member/backend/validate.h"

namespace gatehouse::backend {

Result<uint32_t> read_history_mark(env::FileSystem& files, const std::string& path) {
  const auto file = files.open(path, env::OpenMode::kRead);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  const Result<Meta> meta = read_newest_meta(**file);
  GATEHOUSE_RETURN_IF_ERROR(meta.status());
  std::string pages(size_t{2} * meta->page_bytes, '\0');
  GATEHOUSE_RETURN_IF_ERROR((*file)->read_at(0, std::as_writable_bytes(std::span(pages))).status());
  const std::optional<Seal> seal = Seal::find(pages, *meta);
  return seal ? seal->history_mark : 0;
}

Status clear_history_mark(Backend& backend) {
  return dynamic_cast<DurableBackend&>(backend).clear_history_mark();
}

void mark_commits(Backend& backend, std::function<uint32_t()> mark) {
  dynamic_cast<DurableBackend&>(backend).mark_commits(std::move(mark));
}

}  // namespace gatehouse::backend
