// CommandLine: the words that a program was started with, and what others on the host may see of
// them: `ps` shows everybody the command lines of all.
//
//   --user=root:secret --password secret      is seen as      --user=root:xxxxxx --password xxxxxx
#pragma once

#include <string>
#include <vector>

namespace gatehouse::env {

class CommandLine {
 public:
  // Copies the words, then overwrites in place what is behind a flag whose name ends in "password"
  // or names a token, and what is behind the colon where it ends in "user", or after the words
  // "user add".
  CommandLine(int argc, char** argv);

  // As main() gets them: argc() words and a null.
  int argc() const { return static_cast<int>(words_.size()); }
  const char* const* argv() const { return pointers_.data(); }
  const std::vector<std::string>& words() const { return words_; }

 private:
  std::vector<std::string> words_;
  std::vector<const char*> pointers_;
};

// No core file of this process is written, which would hold keys, tokens and all data. Root may
// still take one (gcore).
void forbid_core_files();

}  // namespace gatehouse::env
