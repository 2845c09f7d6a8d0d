// KvResponse: the fields of a KV response, with its keys and values read from the store as they are
// sent. It is a sequence of literal bytes and cursors:
//
//   succeeded, op, header | cursor | op, header, deleted | cursor | ...
//
// Thread: one at a time.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/rpc/response_writer.h"
#include "member/apply/results.h"
#include "member/mvcc/range_cursor.h"

namespace gatehouse::api {

class KvResponse final : public rpc::ResponseSource {
 public:
  // Of a Range. `size` is the cursor's measure().
  KvResponse(std::unique_ptr<mvcc::RangeCursor> cursor, size_t size);

  // Replaces the placeholders in `fields` by their reads. Takes a pass over all their keys, and
  // gives up once `canceled` is set. ResourceExhausted if the response is too large.
  static Result<std::unique_ptr<KvResponse>> plan(std::string_view fields, bool is_txn,
                                                  const apply::PendingReads& pending,
                                                  const std::atomic<bool>& canceled);

  size_t size() const override { return size_; }
  // Never waits for the disk.
  void read(size_t fill, std::string& out) override;
  Status status() const override { return status_; }
  bool waiting() const override { return waiting_; }
  // Requires waiting(). See RangeCursor::take_loader().
  std::function<void()> take_loader() { return first_cursor()->cursor->take_loader(); }
  // For a small response that was just measured, so that its pages are in memory.
  void read_all(std::string& out) { append(SIZE_MAX, out); }

  // The number of keys that each pending read returns.
  const std::vector<size_t>& rows() const { return rows_; }
  // Moves to the newest view. False if compaction forces it to keep an old one.
  bool refresh(const std::shared_ptr<const mvcc::View>& newest);
  // Copies what is unread and releases all views, if the budget has room for that. If it stops
  // because it is waiting(), the next call continues.
  bool try_copy_rest();

 private:
  class Planner;
  struct Segment {
    std::string bytes;
    std::unique_ptr<mvcc::RangeCursor> cursor;  // follows the bytes; may be null
  };

  KvResponse() = default;
  void append(size_t fill, std::string& out);
  std::list<Segment>::iterator first_cursor();

  std::list<Segment> segments_;
  std::vector<size_t> rows_;
  size_t offset_ = 0;  // in the first segment's bytes
  size_t size_ = 0;
  Status status_;
  bool waiting_ = false;
  size_t read_bytes_ = 0;
  client_memory::Hold orders_;  // of sorted rows
  client_memory::OptionalHold copy_;
};

}  // namespace gatehouse::api
