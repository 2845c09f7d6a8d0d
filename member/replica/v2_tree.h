// V2Tree: the store of the v2 API, as etcd up to 3.5 keeps it beside that of v3: a dump in each
// .snap file, and the requests since then in the log. Replayed, they give what was there last.
//
// Foreign bytes: nothing here ends the process. One thread at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/env/file_system.h"
#include "member/raft/types.h"

namespace gatehouse::replica {

class V2Tree {
 public:
  struct Node {
    bool directory = false;
    std::string value;
    int64_t ends_ns = 0;  // since 1970; 0: never
    uint64_t modified = 0;
    std::map<std::string, Node, std::less<>> children;
  };

  // What a cluster begins with.
  V2Tree();

  // The data of a .snap file, in place of all that was there. InvalidArgument: it is no such dump.
  Status load(std::string_view dump);

  // The users' keys as a dump that load() reads. As in etcd's dumps, bytes that are not UTF-8
  // become U+FFFD, which is also what v2 clients receive for them.
  std::string dump_keys() const;

  // An entry of the log. What was refused then is refused again, and changes nothing.
  void apply(const raft::Entry& entry);

  // Users' keys: the nodes below it.
  const Node& keys() const { return root_.children.find("1")->second; }
  uint64_t index() const { return index_; }

 private:
  struct Request;
  static bool parse(std::string_view data, Request& request);

  void apply(const Request& request);
  void put(const Request& request);
  void create(const Request& request, const std::string& path, bool replace);
  void update(const Request& request);
  void remove(const Request& request);
  void expire(int64_t now_ns);

  Node* find(std::string_view path);
  // The directory that the path's last name is in; with `make`, made where it is missing. Null:
  // there is none, or a file is in the way.
  Node* parent(std::string_view path, bool make);

  Node root_;
  uint64_t index_ = 0;
};

// The store as it was when a server stopped that left these directories: the newest dump that can
// be read, and the log since then. That includes entries above the recorded commit index, which
// lags behind acknowledgements. Changes nothing.
Status read_v2_tree(env::FileSystem& files, const std::string& snap_directory,
                    const std::string& wal_directory, V2Tree& tree);

// How many files are below a directory.
uint64_t count_files(const V2Tree::Node& directory);

}  // namespace gatehouse::replica
