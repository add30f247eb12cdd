#include "test/support/temp_directory.hpp"

#include <cstdlib>
#include <doctest/doctest.h>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace troupe::test {

temp_directory::temp_directory()
    : path_(std::filesystem::canonical(std::filesystem::temp_directory_path()) / "troupe-XXXXXX") {
  REQUIRE(::mkdtemp(path_.data()) != nullptr);
}

temp_directory::~temp_directory() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

std::string temp_directory::write(const std::string& name, const std::string& text) const {
  std::ofstream(*this / name) << text;
  return *this / name;
}

std::string file_contents(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

} // namespace troupe::test
