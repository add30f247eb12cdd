#pragma once
#include <string>

namespace troupe::test {

/// A new temporary directory, which is removed with its contents on destruction.
class temp_directory {
 public:
  temp_directory();
  ~temp_directory();
  temp_directory(const temp_directory&) = delete;
  temp_directory& operator=(const temp_directory&) = delete;

  const std::string& path() const { return path_; }
  std::string operator/(const std::string& name) const { return path_ + '/' + name; }
  /// Writes a file and returns its path.
  std::string write(const std::string& name, const std::string& text) const;

 private:
  std::string path_;
};

/// Returns an empty string if there is no such file.
std::string file_contents(const std::string& path);

} // namespace troupe::test
