// Masks credentials in text that is about to be shown or logged. The text need not be valid.
#pragma once

#include <string>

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

// Whether a list of addresses has a password. The path of a Unix socket may contain "@".
inline bool has_url_password(const std::string& addresses) {
  return !addresses.contains("unix:") && !addresses.contains("unixs:") &&
         redact_url_password(addresses) != addresses;
}

// Masks the password of each URL in a message. A URL begins with its scheme and ends at white space.
inline std::string redact_urls_in(std::string message) {
  for (size_t at = message.find("://"); at != std::string::npos; at = message.find("://", at + 1)) {
    const size_t length = message.find_first_of(" \t\n", at) - at;
    message.replace(at, length, redact_url_password(message.substr(at, length)));
  }
  return message;
}

}  // namespace gatehouse
