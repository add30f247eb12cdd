#pragma once
// Adapts rapidjson::Writer to standard strings and keeps RapidJSON out of the actors' headers.

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace troupe::json {

/// Writes one compact JSON value.
class json_writer {
 public:
  /// @param out  the value is appended to it; must outlive the writer
  explicit json_writer(std::string& out);
  ~json_writer();

  void start_object();
  void end_object();
  void start_array();
  void end_array();
  void number(std::uint64_t value);
  void signed_number(std::int64_t value);
  void boolean(bool value);
  void null();
  /// Does not validate UTF-8. Each byte takes `escaped_bytes` in the output. Precondition: less than 4 GiB.
  void string(std::string_view text);
  void key(std::string_view name) { string(name); }
  void member(std::string_view name, std::string_view text) {
    key(name);
    string(text);
  }

 private:
  struct impl;
  std::unique_ptr<impl> impl_;
};

} // namespace troupe::json
