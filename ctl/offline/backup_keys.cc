#include "ctl/offline/backup_keys.h"

#include "ctl/offline/backup_reader.h"

namespace gatehouse::ctl {

Result<KeyCursor::ReadPage> open_backup_keys(const Invocation& in, const std::string& location,
                                             int64_t revision) {
  struct State {
    BackupReader reader;
    BackupReader::Replay replay;
  };
  const auto state = std::make_shared<State>();
  const backup::Goal goal{.revision = revision};
  GATEHOUSE_RETURN_IF_ERROR(state->reader.open(in, location));
  const Result<const backup::Generation*> generation = state->reader.select(goal);
  GATEHOUSE_RETURN_IF_ERROR(generation.status());
  const Result<backup::Replayer::Options> options = state->reader.scratch(in);
  GATEHOUSE_RETURN_IF_ERROR(options.status());
  Result<BackupReader::Replay> replay = state->reader.replay(**generation, goal, *options);
  GATEHOUSE_RETURN_IF_ERROR(replay.status());
  state->replay = *std::move(replay);

  return KeyCursor::ReadPage(
      [state](const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse& page) {
        const auto view = state->replay->database().view();
        std::vector<mvcc::Item> items;
        view->items(request.key(), request.range_end(), 0, request.limit() + 1, items);
        page.set_more(std::ssize(items) > request.limit());
        if (page.more()) items.pop_back();
        for (const mvcc::Item& item : items) {
          const Result<std::string_view> record = view->record(item);
          GATEHOUSE_RETURN_IF_ERROR(record.status());
          if (!page.add_kvs()->ParseFromArray(record->data(), static_cast<int>(record->size()))) {
            return backup::data_loss("the backup contains an invalid key-value pair");
          }
        }
        return Status();
      });
}

}  // namespace gatehouse::ctl
