// Reads the input as a file to import, and also exports it as a key and a value.
#include "ctl/transfer/key_file.h"
#include "ctl/transfer/value_text.h"

namespace {

using namespace gatehouse;
using namespace gatehouse::ctl;

Result<KeyFile> parse(std::string text, FileEntry& last) {
  std::FILE* file = fmemopen(text.data(), text.size(), "r");
  CHECK(file != nullptr);
  TextInput input(file, [](size_t) {});
  Result<KeyFile> result = read_key_file(input, [&](FileEntry entry) {
    last = std::move(entry);
    return Status();
  });
  std::fclose(file);
  return result;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 2) return 0;
  const std::string input(reinterpret_cast<const char*>(data), size);
  FileEntry entry;
  const Status status = parse(input, entry).status();
  CHECK(status.ok() ||
        (status.message().starts_with("line ") && is_readable_text(status.message())));

  const std::string key = input.substr(0, size / 2);
  const std::string value = input.substr(size / 2);
  const std::string text = export_header(key, 1) + export_entry(key, value, -1) + export_trailer(1);
  const Result<KeyFile> file = parse(text, entry);
  CHECK(is_readable_text(text) && file.ok() && file->incomplete.empty() && file->prefix == key);
  CHECK(entry.key == key && entry.value == value && entry.lease == -1);
  CHECK(!parse(text.substr(0, 1 + (text.size() - 3) * data[0] / 255), entry).ok());
  for (const std::string& line : diff_values(key, value, false)) CHECK(is_readable_text(line));
  return 0;
}
