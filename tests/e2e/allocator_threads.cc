// Must exit under a small RLIMIT_DATA, where the servers' allocator has its own hooks. Each thread
// only frees memory, as a new thread of a pool does when it drops a canceled job.
#include <cstddef>
#include <string>
#include <thread>
#include <vector>

int main() {
  for (size_t bytes = 1024; bytes <= size_t{16} << 20; bytes *= 2) {
    std::vector<std::string> blocks(4, std::string(bytes, 'x'));
    std::thread([&blocks] { blocks.clear(); }).join();
  }
  return 0;
}
