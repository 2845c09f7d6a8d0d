// A key ring is a file of private keys for web tokens that can be replaced while in use. It has
// kKeyRingHeader, followed by PEM keys. The first key signs, and all of them verify. The file is
// read again when it changes; an unusable one leaves the previous keys in use.
//
// Private to common/tls. Threads: any.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/tls/web_signature.h"

namespace gatehouse::tls {

// PEM readers skip this line, so etcd can use the first key.
inline constexpr std::string_view kKeyRingHeader = "# Gatehouse key ring";

using SigningKeyParser =
    std::function<Result<std::unique_ptr<WebSignature>>(const std::string& pem)>;

Result<std::unique_ptr<WebSignature>> open_key_ring(std::string path, SigningKeyParser parse);

}  // namespace gatehouse::tls
