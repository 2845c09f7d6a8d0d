// protobuf's text format for output that is parsed or compared. In recent versions of protobuf,
// ShortDebugString() adds a random prefix to prevent such uses.
#pragma once

#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include <string>

namespace gatehouse {

// For example, `header { revision: 7 } count: 1`.
inline std::string single_line_text(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  if (printer.PrintToString(message, &text) && text.ends_with(' ')) text.pop_back();
  return text;
}

}  // namespace gatehouse
