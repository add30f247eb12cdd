#pragma once
// The compact columnar encoding of a trace in the HTML report. The viewer in app/web/src/model decodes it.
//
// Layout: header size (u32, little-endian), JSON header, then the columns in header order. The result is
// deflated and base64-encoded. Columns are delta-encoded as zigzag varints.

#include "actors/json/writer.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace troupe::web {

class column {
 public:
  /// @param wide  whether values may exceed 32 bits, as times, terms and indexes do
  explicit column(std::string name, bool wide = false) : name_(std::move(name)), wide_(wide) {}

  void add(std::int64_t value);
  const std::string& name() const { return name_; }
  bool wide() const { return wide_; }
  std::size_t count() const { return count_; }
  const std::string& bytes() const { return bytes_; }

 private:
  std::string name_;
  bool wide_;
  std::size_t count_ = 0;
  std::uint64_t last_ = 0;
  std::string bytes_;
};

/// Interns strings. The empty string has id 0.
class string_table {
 public:
  string_table() : strings_(1) {}
  std::int64_t intern(std::string_view text);
  const std::vector<std::string>& all() const { return strings_; }

 private:
  struct hash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  std::vector<std::string> strings_;
  std::unordered_map<std::string, std::int64_t, hash, std::equal_to<>> ids_;
};

/// Writes the member of a header that lists its columns.
void describe_columns(json::json_writer& header, const std::vector<column>& columns);
/// Appends the size (u32, little-endian) and the bytes.
void append_with_size(std::string& out, std::string_view bytes);
/// Returns the layout above, before its compression.
std::string pack(std::string_view header, const std::vector<column>& columns);

/// Compresses the data, and embeds it in a script element that browsers do not execute.
std::string format_script(std::string_view name, std::string_view bytes);

} // namespace troupe::web
