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

// The characters that users put between a flag's name and its value. Only "=" is valid.
inline constexpr std::string_view kFlagNameEnds = "=: \t";

// An argument that was not understood, for an error message: without its value, which may be a
// password. "--name=value" becomes "--name". In the other forms, "***" shows where the value was.
inline std::string without_flag_value(std::string_view word) {
  const bool flag = word.starts_with('-');
  // In a word without a dash, a colon is more likely to be part of an address.
  const size_t end = flag ? word.find_first_of(kFlagNameEnds) : word.find('=');
  const std::string name(word.substr(0, end));
  // Some database clients take a password as -pSECRET.
  if (name.starts_with("-p") &&
      name.find_first_not_of("-abcdefghijklmnopqrstuvwxyz") != name.npos) {
    return "-p***";
  }
  if (end == word.npos || end == word.find_first_not_of('-')) return std::string(word);
  return flag && word[end] == '=' ? name : name + word[end] + "***";
}

}  // namespace gatehouse
