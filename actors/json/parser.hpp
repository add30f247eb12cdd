#pragma once
// Wraps RapidJSON with limits for untrusted input. Private to actors/json.

#include "actors/json/codec.hpp"
#include "actors/json/rapidjson.hpp"

#include <variant>
#include <vector>

namespace troupe::json {

/// Parses a copy of the input in situ. DOM nodes come from a pool that is reused between messages.
class codec::parser {
 public:
  /// Returns the root value, which is valid until the next call, or an error.
  std::variant<const json_value*, decode_error> parse(std::string_view bytes);

 private:
  static constexpr std::size_t pool_bytes = std::size_t{16} << 10;
  /// The longest input: well above any transport limit, and well below RapidJSON's 32-bit size limit.
  static constexpr std::size_t max_bytes = std::size_t{16} << 20;

  std::vector<char> text_;
  std::vector<char> pool_memory_ = std::vector<char>(pool_bytes);
  pool_allocator pool_{pool_memory_.data(), pool_memory_.size()};
  json_document document_{&pool_};
  sax_reader reader_;
};

} // namespace troupe::json
