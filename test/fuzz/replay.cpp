#include "test/fuzz/fuzz.hpp"
#include "test/support/temp_directory.hpp"

#include <filesystem>
#include <set>

namespace troupe::test {

void replay_corpus(const char* name, void (*target)(const std::uint8_t* data, std::size_t size)) {
  const auto folder = std::string(TROUPE_TEST_DIR "/fuzz/corpus/") + name;
  const std::set<std::filesystem::path> files(std::filesystem::directory_iterator(folder), {});
  REQUIRE(!files.empty());
  for (const auto& file : files) {
    // Print the name first, unbuffered, so that a crash can be attributed to its input.
    std::fprintf(stderr, "%s\n", file.c_str());
    const auto input = file_contents(file);
    target(reinterpret_cast<const std::uint8_t*>(input.data()), input.size());
  }
}

} // namespace troupe::test
