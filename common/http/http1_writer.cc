#include "common/http/http1_writer.h"

#include <algorithm>
#include <charconv>
#include <span>

#include "common/base/ascii.h"
#include "common/http/fields.h"

namespace gatehouse::http {

namespace {

// "content-type" as "Content-Type", as HTTP/1 is usually written.
void append_name(std::string& out, std::string_view name) {
  out.append(name);
  bool begins_word = true;
  for (char& c : std::span(out).last(name.size())) {
    if (begins_word && c >= 'a' && c <= 'z') c -= 'a' - 'A';
    begins_word = c == '-';
  }
}

void append_field(std::string& out, std::string_view name, std::string_view value) {
  // A name that is none cannot be repaired; a line break in a value would start a field of its own.
  if (!is_token(name)) return;
  append_name(out, name);
  out.append(": ").append(value);
  std::replace_if(
      out.end() - static_cast<ptrdiff_t>(value.size()), out.end(),
      [](char c) { return c == '\r' || c == '\n' || c == '\0'; }, ' ');
  out.append("\r\n");
}

void append_number(std::string& out, uint64_t number, int base) {
  char digits[24];
  const auto end = std::to_chars(digits, digits + sizeof digits, number, base);
  out.append(digits, end.ptr);
}

}  // namespace

void Http1Writer::reset() {
  head_.clear();
  body_.reset();
  chunks_.clear();
  chunks_out_ = 0;
  chunk_left_ = 0;
  trailers_.clear();
  length_left_ = 0;
  length_given_ = false;
  chunked_ = false;
  started_ = false;
  ended_ = false;
  head_drained_ = false;
  complete_ = false;
  must_close_ = false;
  asked_to_close_ = false;
}

void Http1Writer::start(std::string_view start_line, const Headers& headers, Traits traits) {
  started_ = true;
  traits_ = traits;
  head_.append(start_line).append("\r\n");
  for (const Headers::Field& field : headers) {
    if (field.name == "content-length") {
      const char* end = field.value.data() + field.value.size();
      const auto read = std::from_chars(field.value.data(), end, length_left_);
      length_given_ = read.ec == std::errc() && read.ptr == end && traits.length;
      if (length_given_) append_field(head_, field.name, field.value);
    } else if (is_connection_specific(field.name) && !traits.tunnel) {
      if (field.name == "connection" && ascii::equals_ignoring_case(field.value, "close")) {
        asked_to_close_ = true;
      }
    } else {
      append_field(head_, field.name, field.value);
    }
  }
}

void Http1Writer::append(std::string_view bytes) {
  if (!traits_.body) return;
  if (length_given_) {
    if (bytes.size() > length_left_) {
      bytes = bytes.substr(0, length_left_);
      must_close_ = true;  // the peer would take the rest for another message
    }
    length_left_ -= bytes.size();
  }
  if (bytes.empty()) return;  // as a chunk it would be the end
  body_.append(bytes);
  if (!length_given_ && traits_.chunks) chunks_.push_back(bytes.size());
}

void Http1Writer::end(const Headers& trailers) {
  ended_ = true;
  if (traits_.trailers) trailers_ = trailers;
}

void Http1Writer::drain(std::string& out, size_t budget, std::string_view connection) {
  if (!started_ || complete_ || out.size() >= budget) return;
  if (!head_drained_) drain_head(out, connection);
  drain_body(out, budget);
  if (ended_ && body_.empty()) drain_end(out);
}

void Http1Writer::drain_head(std::string& out, std::string_view connection) {
  head_drained_ = true;
  if (traits_.body && !length_given_ && !traits_.tunnel) {
    if (ended_ && trailers_.empty()) {
      length_given_ = true;
      length_left_ = 0;  // all of it is here
      if (!body_.empty() || traits_.empty_length) {
        head_.append("Content-Length: ");
        append_number(head_, body_.size(), 10);
        head_.append("\r\n");
      }
    } else if (traits_.chunks) {
      chunked_ = true;
      head_.append("Transfer-Encoding: chunked\r\n");
    } else {
      must_close_ = true;
    }
  }
  if (must_close_) connection = "close";
  if (traits_.tunnel) {
    must_close_ = true;  // the other protocol ends with the connection
    connection = {};     // said among the fields
  }
  if (!connection.empty()) append_field(head_, "connection", connection);
  head_.append("\r\n");
  out.append(head_);
  head_.clear();
}

void Http1Writer::drain_body(std::string& out, size_t budget) {
  if (chunked_) return drain_chunks(out, budget);
  body_.take(std::min(body_.size(), out.size() < budget ? budget - out.size() : 0), out);
}

void Http1Writer::drain_chunks(std::string& out, size_t budget) {
  while (!body_.empty() && out.size() < budget) {
    if (chunk_left_ == 0) {
      chunk_left_ = chunks_[chunks_out_++];
      append_number(out, chunk_left_, 16);
      out.append("\r\n");
    }
    const size_t bytes = std::min(chunk_left_, out.size() < budget ? budget - out.size() : 0);
    body_.take(bytes, out);
    chunk_left_ -= bytes;
    if (chunk_left_ == 0) out.append("\r\n");
  }
  // Moves no more than has gone since the last time.
  if (chunks_out_ > chunks_.size() / 2) {
    chunks_.erase(chunks_.begin(), chunks_.begin() + static_cast<ptrdiff_t>(chunks_out_));
    chunks_out_ = 0;
  }
}

void Http1Writer::drain_end(std::string& out) {
  complete_ = true;
  if (chunked_) {
    out.append("0\r\n");
    for (const Headers::Field& field : trailers_) append_field(out, field.name, field.value);
    out.append("\r\n");
  } else if (traits_.body && length_given_ && length_left_ > 0) {
    must_close_ = true;  // less than was announced
  }
}

}  // namespace gatehouse::http
