#pragma once
// The libFuzzer entry point and the helpers that all fuzz targets share.

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

namespace troupe::test {

/// Aborts on failure, so that the fuzzer saves the input.
inline void require(bool condition, const char* description) {
  if (!condition) {
    std::fprintf(stderr, "assertion failed: %s\n", description);
    std::abort();
  }
}

inline std::string_view as_text(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

} // namespace troupe::test
