// Pages: what a process shows of itself below /debug/ that neither metrics nor a profiler can:
// who waits for what, now. /debug/ lists the pages; /debug/<page> asks every source of the page on
// its own thread and puts the parts together:
//
//   {"page":"watchers","items":[
//   {"source":"loop 0","client":"127.0.0.1:40112","watch_id":0,"key":"/jobs/",…},
//   …
//   ],"left_out":0,"silent":[]}
//
// A source that has not answered in kPatienceMs is named in "silent": its thread hangs.
//
// Access is not checked here: the router decides who reaches the pages and who sees keys on them.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/http/exchange.h"

namespace gatehouse::debug {

// What a page shows, in a line for people.
struct PageInfo {
  std::string_view name;
  std::string_view help;
  bool has_keys = false;  // its sources use Part::add_key()
};

class Pages {
 public:
  static constexpr uint64_t kPatienceMs = 1000;

  using Tell = std::function<void(Part& part)>;
  using SourceFilter = std::function<bool(std::string_view source)>;
  class Source;

  // `infos` are literals, one for each page.
  explicit Pages(std::vector<PageInfo> infos);
  ~Pages();  // after all its sources

  // A source of a page: `tell` is called on the thread of `executor`, where the Source must be
  // destroyed. Any thread; also while pages are served. `name` tells it from the page's others.
  std::unique_ptr<Source> add(std::string_view page, std::string name, env::Executor& executor,
                              Tell tell);

  // Null when the path is not /debug/ or a page. `executor` is the stream's, and outlives what is
  // posted to it. Keys are hidden except in the sources that `show_keys` accepts.
  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream, env::Executor& executor,
                                             const SourceFilter& show_keys = nullptr);
  // Whether the request is a GET of a page that has keys.
  bool shows_keys(const http::RequestHead& head) const;

 private:
  struct Entry;
  class Gathering;

  bool has(std::string_view page) const;
  std::vector<std::shared_ptr<Entry>> sources_of(std::string_view page) const;
  std::string index() const;

  const std::vector<PageInfo> infos_;
  mutable Mutex mutex_;
  std::vector<std::shared_ptr<Entry>> entries_ GUARDED_BY(mutex_);
};

// Destroying it takes the source off its page.
class Pages::Source {
 public:
  Source(Pages& pages, std::shared_ptr<Entry> entry);
  ~Source();
  Source(const Source&) = delete;
  Source& operator=(const Source&) = delete;

 private:
  Pages& pages_;
  const std::shared_ptr<Entry> entry_;
};

}  // namespace gatehouse::debug
