#pragma once
// Writes JSON, for messages, traces and reports. Keeps RapidJSON out of the headers.

#include "protocol/types.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>

namespace troupe::json {

enum class layout {
  compact,  ///< one line without spaces
  indented, ///< for people: one member per line, and a final newline
};

/// Writes one JSON value.
class json_writer {
 public:
  /// @param out  the value is appended to it; must outlive the writer
  explicit json_writer(std::string& out, layout style = layout::compact);
  ~json_writer();

  // ---- tokens

  void start_object();
  void end_object();
  void start_array();
  void end_array();
  void number(std::uint64_t value);
  void signed_number(std::int64_t value);
  /// Writes null for NaN and infinity.
  void real(double value);
  void boolean(bool value);
  void null();
  /// Writes a JSON string. Does not validate UTF-8. The output has `json_bytes` bytes. Precondition: less
  /// than 4 GiB.
  void string(std::string_view text);
  void key(std::string_view name) { string(name); }

  // ---- whole values

  /// Maps become objects, other ranges arrays, and empty optionals null. Durations are in seconds.
  template <class T>
  void value(const T& data) {
    if constexpr (std::is_same_v<T, bool>)
      boolean(data);
    else if constexpr (std::is_floating_point_v<T>)
      real(data);
    else if constexpr (std::is_integral_v<T> && std::is_signed_v<T>)
      signed_number(data);
    else if constexpr (std::is_integral_v<T>)
      number(data);
    else if constexpr (std::is_convertible_v<const T&, std::string_view>)
      string(data);
    else if constexpr (std::is_same_v<T, duration>)
      real(in_seconds(data));
    else if constexpr (std::is_same_v<T, replica_id>)
      string(to_string(data));
    else if constexpr (requires { data.has_value(); })
      data ? value(*data) : null();
    else if constexpr (requires { typename T::mapped_type; })
      object([&] {
        for (const auto& [name, item] : data)
          member(name, item);
      });
    else
      array(data, [this](const auto& item) { this->value(item); });
  }

  template <class T>
  void member(std::string_view name, const T& data) {
    key(name);
    value(data);
  }
  /// Writes a member that is an array with one object per item. `fill` writes each object's members.
  template <class Items, class Fill>
  void member(std::string_view name, const Items& items, Fill fill) {
    key(name);
    array(items, [&](const auto& item) { object([&] { fill(item); }); });
  }
  /// `fill` writes the members.
  template <class Fill>
  void object(Fill fill) {
    start_object();
    fill();
    end_object();
  }

 private:
  template <class Items, class Write>
  void array(const Items& items, Write write) {
    start_array();
    for (const auto& item : items)
      write(item);
    end_array();
  }

  struct impl;
  std::unique_ptr<impl> impl_;
};

} // namespace troupe::json
