#include "common/debug/pages.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "common/base/check.h"
#include "common/web/answer.h"

namespace gatehouse::debug {
namespace {

constexpr std::string_view kRoot = "/debug/";

}  // namespace

struct Pages::Entry {
  const std::string page;
  const std::string name;
  env::Executor& executor;
  Tell tell;  // on its executor's thread; empty when the source has gone
};

// A request that waits for its sources.
class Pages::Gathering final : public http::StreamHandler {
 public:
  Gathering(http::ServerStream& stream, env::Executor& executor, std::string_view page,
            const std::vector<std::shared_ptr<Entry>>& sources, const SourceFilter& show_keys)
      : stream_(stream),
        page_(page),
        inbox_(std::make_shared<Inbox>()),
        patience_(executor, [this] { answer(); }) {
    inbox_->gathering = this;
    for (const auto& source : sources) silent_.push_back(source->name);
    patience_.arm(kPatienceMs);
    for (const auto& source : sources) {
      const bool with_keys = show_keys && show_keys(source->name);
      source->executor.post([source, with_keys, &executor, inbox = inbox_] {
        Part part(source->name, with_keys);
        if (source->tell) source->tell(part);
        executor.post([name = source->name, part = std::move(part), inbox]() mutable {
          if (inbox->gathering != nullptr) inbox->gathering->take(name, std::move(part));
        });
      });
    }
    if (sources.empty()) patience_.arm(0);
  }

  ~Gathering() override { inbox_->gathering = nullptr; }

  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort&) override {
    inbox_->gathering = nullptr;
    patience_.cancel();
  }

 private:
  // Outlives this for the parts that come too late. On the stream's thread.
  struct Inbox {
    Gathering* gathering = nullptr;
  };

  void take(const std::string& name, Part part) {
    silent_.erase(std::find(silent_.begin(), silent_.end(), name));
    left_out_ += part.left_out();
    const std::string text = part.take();
    if (!text.empty()) {
      if (!items_.empty()) items_ += ",\n";
      items_ += text;
    }
    if (silent_.empty()) answer();
  }

  void answer() {
    inbox_->gathering = nullptr;
    patience_.cancel();
    web::Answer answer;
    answer.content_type = "application/json; charset=utf-8";
    answer.body = "{\"page\":\"" + page_ + "\",\"items\":[\n" + items_;
    if (!items_.empty()) answer.body += '\n';
    answer.body += "],\"left_out\":" + std::to_string(left_out_) + ",\"silent\":[";
    for (size_t i = 0; i < silent_.size(); ++i) {
      answer.body += (i == 0 ? "\"" : ",\"") + silent_[i] + '"';
    }
    answer.body += "]}\n";
    web::send(stream_, answer, web::Cors::none());
  }

  http::ServerStream& stream_;
  const std::string page_;
  const std::shared_ptr<Inbox> inbox_;
  std::string items_;
  size_t left_out_ = 0;
  std::vector<std::string> silent_;  // sources that have not answered
  env::Timer patience_;
};

Pages::Pages(std::vector<PageInfo> infos) : infos_(std::move(infos)) {}

Pages::~Pages() { CHECK(entries_.empty()); }

std::unique_ptr<Pages::Source> Pages::add(std::string_view page, std::string name,
                                          env::Executor& executor, Tell tell) {
  CHECK(has(page));
  auto entry = std::make_shared<Entry>(
      Entry{std::string(page), std::move(name), executor, std::move(tell)});
  const MutexLock lock(mutex_);
  entries_.push_back(entry);
  return std::make_unique<Source>(*this, std::move(entry));
}

Pages::Source::Source(Pages& pages, std::shared_ptr<Entry> entry)
    : pages_(pages), entry_(std::move(entry)) {}

Pages::Source::~Source() {
  entry_->tell = nullptr;
  const MutexLock lock(pages_.mutex_);
  std::erase(pages_.entries_, entry_);
}

bool Pages::has(std::string_view page) const {
  return std::any_of(infos_.begin(), infos_.end(),
                     [&](const PageInfo& info) { return info.name == page; });
}

std::vector<std::shared_ptr<Pages::Entry>> Pages::sources_of(std::string_view page) const {
  std::vector<std::shared_ptr<Entry>> found;
  const MutexLock lock(mutex_);
  for (const auto& entry : entries_) {
    if (entry->page == page) found.push_back(entry);
  }
  return found;
}

bool Pages::shows_keys(const http::RequestHead& head) const {
  const std::string_view path = web::path_of(head);
  if (head.method != "GET" || !path.starts_with(kRoot)) return false;
  return std::any_of(infos_.begin(), infos_.end(), [&](const PageInfo& info) {
    return info.has_keys && info.name == path.substr(kRoot.size());
  });
}

std::string Pages::index() const {
  size_t width = 0;
  for (const PageInfo& info : infos_) width = std::max(width, info.name.size());
  std::string text;
  for (const PageInfo& info : infos_) {
    text.append(kRoot).append(info.name).append(width + 2 - info.name.size(), ' ');
    text.append(info.help).append("\n");
  }
  return text;
}

std::unique_ptr<http::StreamHandler> Pages::start(http::ServerStream& stream,
                                                  env::Executor& executor,
                                                  const SourceFilter& show_keys) {
  const http::RequestHead& head = stream.request();
  const std::string_view path = web::path_of(head);
  if (!path.starts_with(kRoot)) return nullptr;
  const std::string_view page = path.substr(kRoot.size());
  if (!page.empty() && !has(page)) return nullptr;

  if (head.method != "GET") return web::only_get(stream, web::Cors::none());
  if (!page.empty()) {
    return std::make_unique<Gathering>(stream, executor, page, sources_of(page), show_keys);
  }
  web::Answer answer;
  answer.content_type = "text/plain; charset=utf-8";
  answer.body = index();
  return web::answer_now(stream, answer, web::Cors::none());
}

}  // namespace gatehouse::debug
