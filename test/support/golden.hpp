#pragma once
// Unpacks the samples in test/golden/.

#include "test/support/process.hpp"

#include <doctest/doctest.h>

#include <filesystem>
#include <functional>
#include <string>

namespace troupe::test {

/// Calls `visit` for each version that has this sample, with a new directory that holds its files.
inline void for_each_golden(const std::string& sample,
                            const std::function<void(const temp_directory&)>& visit) {
  int versions = 0;
  for (const auto& version : std::filesystem::directory_iterator(TROUPE_TEST_DIR "/golden")) {
    const auto archive = (version.path() / (sample + ".tar.gz")).string();
    if (!version.is_directory() || !std::filesystem::exists(archive))
      continue;
    CAPTURE(archive);
    const temp_directory files;
    REQUIRE(run_process(files, {"/bin/sh", "-c", "tar xzf \"$0\"", archive}).status == 0);
    visit(files);
    ++versions;
  }
  CHECK(versions > 0);
}

} // namespace troupe::test
