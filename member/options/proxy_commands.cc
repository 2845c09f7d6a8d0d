#include "member/options/proxy_commands.h"

#include <sys/auxv.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

namespace gatehouse::member {

bool is_proxy_command(const std::vector<std::string>& words) {
  return words.size() > 1 && (words[1] == "grpc-proxy" || words[1] == "gateway") &&
         !words[0].ends_with("gatehouse-member");
}

int exec_proxy(std::vector<std::string> words) {
  // Unlike /proc/self/exe, this also works where /proc is not mounted.
  // NOLINTNEXTLINE(performance-no-int-to-ptr)
  const auto* started_as = reinterpret_cast<const char*>(getauxval(AT_EXECFN));
  std::error_code error;
  std::filesystem::path program = std::filesystem::canonical(started_as, error);
  if (error) program = started_as;
  words[0] = program.replace_filename("gatehouse-proxy").string();

  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  ::execv(words[0].c_str(), arguments.data());
  std::fprintf(stderr,
               "%s: cannot run %s: %s. Install gatehouse-proxy in that directory to use \"%s\".\n",
               started_as, words[0].c_str(), std::strerror(errno), words[1].c_str());
  return 1;
}

}  // namespace gatehouse::member
