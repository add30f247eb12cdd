#pragma once
// The configuration file, and the origin of an option's value.

#include "app/command_line.hpp"

#include <map>

namespace troupe::app {

/// Adds --config. The parser then throws a usage_error with the file and the line for a line that is not
/// `name = value`, and for an unknown or repeated name. The object must outlive the parsing.
class config_file {
 public:
  explicit config_file(CLI::App& app);
  config_file(const config_file&) = delete;
  config_file& operator=(const config_file&) = delete;

  /// `FILE:LINE: ` or `VARIABLE: ` if the option has its value from there, and otherwise empty.
  /// @param name  such as `--port`
  std::string origin(const std::string& name) const;
  /// The file that has been parsed; empty if there is none.
  const std::string& path() const { return path_; }

 private:
  class parser;

  std::vector<CLI::ConfigItem> parse(const std::string& text);
  void add_name(const std::string& name, std::size_t line);
  std::string position(std::size_t line) const;

  const CLI::App& app_;
  std::string path_;
  std::map<std::string, std::size_t> lines_; ///< where each name first occurs, from 1
};

} // namespace troupe::app
