// The first of the precompiled headers. Keeps GCC from instantiating std::format in every unit.
//
// Gatehouse does not use std::format, but inline functions of <chrono>, <ostream> and <thread> do.
// libstdc++ declares these instantiations itself only in C++20 mode.
#pragma once

#include <format>

#if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE == 16
namespace std::__format {
extern template _Sink_iter<char> __do_vformat_to<char, 1>(_Sink_iter<char>, string_view,
                                                          format_context&);
extern template _Sink_iter<wchar_t> __do_vformat_to<wchar_t, 1>(_Sink_iter<wchar_t>, wstring_view,
                                                                wformat_context&);
}  // namespace std::__format
#endif
