// Masks credentials in settings that are about to be logged. The text need not be valid.
#pragma once

#include <string>
#include <string_view>

namespace gatehouse {

// "s3://key:secret@bucket" becomes "s3://key:***@bucket", with or without the scheme. A secret may
// contain any character, so the mask extends to the last "@".
inline std::string redact_url_password(std::string text) {
  const size_t at = text.rfind('@');
  if (at == std::string::npos) return text;
  size_t colon = text.find_first_of(":/");
  if (colon < at && text.compare(colon, 3, "://") == 0) colon = text.find_first_of(":/", colon + 3);
  if (colon < at && colon + 1 < at && text[colon] == ':')
    text.replace(colon + 1, at - colon - 1, "***");
  return text;
}

// A malformed "-name=value" for an error message: without the value, which may be a password.
inline std::string without_flag_value(std::string_view word) {
  const size_t equals = word.find('=');
  return std::string(equals == word.find_first_not_of('-') ? word : word.substr(0, equals));
}

}  // namespace gatehouse
