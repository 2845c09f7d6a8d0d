// WRAP("symbol", Result, name, parameters...) { body } defines wrap_name(), which the linker
// substitutes for `symbol`, and declares the original as real_name(). A member function takes its
// object as the first parameter. CMakeLists.txt looks for `WRAP("symbol"` at the start of a line.
#pragma once

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types and string literals
#define WRAP(symbol, Result, name, ...)                  \
  Result real_##name(__VA_ARGS__) asm("__real_" symbol); \
  Result wrap_##name(__VA_ARGS__) asm("__wrap_" symbol); \
  Result wrap_##name(__VA_ARGS__)
// NOLINTEND(bugprone-macro-parentheses)
