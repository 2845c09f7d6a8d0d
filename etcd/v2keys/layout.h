// Layout: which keys of v3 stand for the tree of v2. With the prefix "/v2":
//
//   file       /a/b    /v2/a/b     its value
//   directory  /a/b    /v2/a/b/    empty; all below it begins with it, and ends before /v2/a/b0
//   what was done      /v2.act     "<action> /a/b", put by every write of v2: who watches from here
//                                  to /v2/ and on sees data and record of a write together
//
// A directory without a key of its own is there as long as something is below it: v3 users need
// not know of directories.
//
// Paths of v2 begin with '/', have no empty, "." or ".." part and no '/' at the end; "/" is the
// root. Pure; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::v2keys {

class Layout {
 public:
  // Empty: the keys of v3 that begin with '/' are those of v2.
  explicit Layout(std::string prefix) : prefix_(std::move(prefix)), record_(prefix_ + ".act") {}

  std::string file(std::string_view path) const;
  // The key of a directory, and the start of the range of all below it.
  std::string directory(std::string_view path) const;
  // The end of that range.
  std::string behind(std::string_view path) const;

  const std::string& record() const { return record_; }
  // The end of the range that starts at record() and has everything.
  std::string end() const { return behind("/"); }

  struct Place {
    std::string path;
    bool directory = false;
  };
  // What a key of v3 stands for; nothing where no path of v2 can name it.
  std::optional<Place> place(std::string_view key) const;

 private:
  std::string prefix_;
  std::string record_;
};

// "/a/b" for "/a/b/c", "/" for "/a".
std::string_view parent_of(std::string_view path);

// "/a" and "/a/b" for "/a/b/c": without the root, which is always there.
std::vector<std::string> ancestors_of(std::string_view path);

// `name` below `directory`.
std::string child_of(std::string_view directory, std::string_view name);

// Whether a name may stand between two slashes.
bool is_name(std::string_view name);

}  // namespace gatehouse::v2keys
