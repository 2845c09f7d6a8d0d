// Who a certificate speaks for. Private to this room.
#pragma once

#include <string>
#include <string_view>

#include "common/tls/engine.h"

namespace gatehouse::tls {

// Adds an iPAddress subject alternative name, unless it has neither 4 nor 16 bytes.
void add_ip_address(std::string_view bytes, PeerCertificate& names);

// A big-endian serial number in lower-case hexadecimal, without leading zero bytes.
std::string serial_text(std::string_view bytes);

// The address in one form ("::ffff:1.2.3.4" becomes "1.2.3.4"), or "" if the text is not an IP
// address.
std::string canonical_ip(std::string_view text);

// Whether a subject alternative name covers `host`, an IP address or DNS name (RFC 6125
// section 6.4): DNS names compare without case and a trailing dot; "*" stands for a whole left-most
// label with at least one label after it. The common name is never looked at, as in Go since 1.15.
bool is_valid_for(const PeerCertificate& certificate, std::string_view host);

// "tls: certificate is valid for a, b, not c", or why there is nothing it could be valid for.
std::string mismatch_text(const PeerCertificate& certificate, std::string_view host);

// For matching a CRL's issuer: lower case, without spaces or the zero bytes of wide strings.
std::string folded_name(std::string_view name);

}  // namespace gatehouse::tls
