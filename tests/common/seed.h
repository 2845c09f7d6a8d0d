// The seed of every random test. tests/lib/seeds.py is its counterpart in Python.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <random>
#include <string>

namespace gatehouse {

// Returns GATEHOUSE_SEED if it is set, otherwise a new random seed. The caller prints it.
inline uint32_t test_seed() {
  const char* const given = std::getenv("GATEHOUSE_SEED");
  if (given == nullptr || *given == '\0') return std::random_device()();
  return static_cast<uint32_t>(std::stoull(given));
}

}  // namespace gatehouse
