#pragma once
// Writes pretty-printed JSON reports.

#include "protocol/types.hpp"

#include <rapidjson/prettywriter.h>
#include <rapidjson/stringbuffer.h>

#include <string>
#include <string_view>
#include <type_traits>

namespace troupe::app {

class json_writer {
 public:
  json_writer() {
    writer_.SetIndent(' ', 2);
    writer_.SetFormatOptions(rapidjson::kFormatSingleLineArray);
  }

  std::string text() const { return std::string(buffer_.GetString(), buffer_.GetSize()) + "\n"; }

  /// Maps become objects, other ranges arrays, and empty optionals null. Durations are in seconds.
  template <class T>
  void value(const T& data) {
    if constexpr (std::is_same_v<T, bool>)
      writer_.Bool(data);
    else if constexpr (std::is_floating_point_v<T>)
      writer_.Double(data);
    else if constexpr (std::is_integral_v<T> && std::is_signed_v<T>)
      writer_.Int64(data);
    else if constexpr (std::is_integral_v<T>)
      writer_.Uint64(data);
    else if constexpr (std::is_convertible_v<const T&, std::string_view>)
      string(data);
    else if constexpr (std::is_same_v<T, duration>)
      writer_.Double(in_seconds(data));
    else if constexpr (std::is_same_v<T, replica_id>)
      string(to_string(data));
    else if constexpr (requires { data.has_value(); })
      data ? value(*data) : static_cast<void>(writer_.Null());
    else if constexpr (requires { typename T::mapped_type; })
      object([&] {
        for (const auto& [name, item] : data)
          put(name, item);
      });
    else
      array([&] {
        for (const auto& item : data)
          value(item);
      });
  }

  /// Writes an object member.
  template <class T>
  void put(std::string_view name, const T& data) {
    key(name);
    value(data);
  }
  /// Writes an array with one object per item. `fill` writes each object's members.
  template <class Items, class Fill>
  void put(std::string_view name, const Items& items, Fill fill) {
    key(name);
    array([&] {
      for (const auto& item : items)
        object([&] { fill(item); });
    });
  }

  void key(std::string_view name) { writer_.Key(name.data(), static_cast<rapidjson::SizeType>(name.size())); }
  template <class Fill>
  void object(Fill fill) {
    writer_.StartObject();
    fill();
    writer_.EndObject();
  }

 private:
  void string(std::string_view text) {
    writer_.String(text.data(), static_cast<rapidjson::SizeType>(text.size()));
  }
  template <class Fill>
  void array(Fill fill) {
    writer_.StartArray();
    fill();
    writer_.EndArray();
  }

  rapidjson::StringBuffer buffer_;
  rapidjson::PrettyWriter<rapidjson::StringBuffer> writer_{buffer_};
};

} // namespace troupe::app
