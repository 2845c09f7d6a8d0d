#include "proxy/host/dns/answer_cache.h"

#include <utility>

#include "common/codec/fixed.h"

namespace gatehouse::dns {

namespace {

size_t memory_of(const Answer& answer) {
  const Response& response = answer.response;
  size_t bytes = sizeof(Answer) + Name::kMaxBytes;
  for (const auto* section : {&response.answers, &response.authority, &response.additional}) {
    bytes += section->capacity() * sizeof(Record);
    for (const Record& record : *section) bytes += record.owner.wire().size() + record.data.size();
  }
  for (const std::string& path : answer.paths) bytes += sizeof(std::string) + path.size();
  return bytes;
}

}  // namespace

const Answer* AnswerCache::find(const Question& question) {
  const auto found = answers_.find(key_of(question));
  return found == answers_.end() ? nullptr : &found->second;
}

const Answer& AnswerCache::insert(const Question& question, Answer answer) {
  if (!answer.reusable) return single_use_ = std::move(answer);
  const size_t bytes = memory_of(answer);
  if (bytes_ + bytes > kMaxBytes) clear();
  bytes_ += bytes;
  return answers_[key_of(question)] = std::move(answer);
}

void AnswerCache::clear() {
  if (std::exchange(bytes_, 0) > 0) answers_.clear();
}

const std::string& AnswerCache::key_of(const Question& question) {
  key_ = question.name.wire();
  codec::append_big_endian(key_, static_cast<uint16_t>(question.type));
  codec::append_big_endian(key_, question.record_class);
  return key_;
}

}  // namespace gatehouse::dns
