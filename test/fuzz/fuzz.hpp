#pragma once
// What all fuzz targets share. A target ends with TROUPE_FUZZ_TARGET(name, function), which defines the entry
// point of a fuzzer. In a test program it defines a test case instead, which replays fuzz/corpus/<name>.

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>

#ifdef TROUPE_LIBFUZZER
#define TROUPE_FUZZ_TARGET(name, function)                                                                   \
  extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {                        \
    function(data, size);                                                                                    \
    return 0;                                                                                                \
  }
#else
#include <doctest/doctest.h>
#define TROUPE_FUZZ_TARGET(name, function)                                                                   \
  TEST_CASE("fuzz_corpus_" name) { replay_corpus(name, function); }
#endif

namespace troupe::test {

/// Passes each file of fuzz/corpus/<name> to the target. Fails the test if there is none.
void replay_corpus(const char* name, void (*target)(const std::uint8_t* data, std::size_t size));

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
