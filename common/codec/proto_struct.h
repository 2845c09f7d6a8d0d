// google::protobuf::Struct; include this instead of struct.pb.h. Under ThreadSanitizer, protobuf's
// header adds members to map fields, which the system's library was compiled without.
#pragma once

#ifdef __SANITIZE_THREAD__
// The standard library must still see the macro.
#include <google/protobuf/message.h>
#pragma push_macro("__SANITIZE_THREAD__")
#undef __SANITIZE_THREAD__
#include <google/protobuf/map_field.h>
#pragma pop_macro("__SANITIZE_THREAD__")
#endif

#include <google/protobuf/struct.pb.h>
