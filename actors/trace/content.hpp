#pragma once
// Message contents in traces. The hot path copies them in binary form (protocol/encoding.hpp, with long
// strings truncated); they are formatted as JSON later. Both steps use the message's field list, so new
// messages need no code here.

#include "actors/json/writer.hpp"
#include "actors/trace/fwd.hpp"
#include "protocol/added_field.hpp"
#include "protocol/client_messages.hpp"
#include "protocol/encoding.hpp"
#include "protocol/raft/decision.hpp"
#include "protocol/types.hpp"

#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

namespace troupe::trace {

/// Longer strings are truncated to this size, rounded down to a character boundary.
inline constexpr std::size_t max_text_bytes = 512;
/// A typed value up to this size is copied, and printed later. A longer one is printed at once, because a
/// prefix would lack its last fields.
inline constexpr std::size_t max_copied_document_bytes = 2'048;
/// The hash of a truncated string covers at most this many bytes, sampled evenly.
inline constexpr std::size_t max_hashed_bytes = 1 << 20;

/// An append-only binary buffer that keeps its capacity between records.
class packer {
 public:
  /// @param pack_entry  optional; applied to the data of each log entry
  explicit packer(entry_packer pack_entry = nullptr) : pack_entry_(pack_entry) {}

  void clear() { size_ = 0; }
  std::string_view bytes() const { return {bytes_.data(), size_}; }

  template <class T>
  void raw(const T& value) {
    static_assert(std::is_trivially_copyable_v<T>);
    std::memcpy(extend(sizeof value), &value, sizeof value);
  }
  void text(const std::string& text) {
    if (text.size() > short_text_bytes) [[unlikely]]
      return append_text(text);
    char* const dest = extend(sizeof(std::uint32_t) + short_text_bytes);
    const auto count = static_cast<std::uint32_t>(text.size() * 2);
    std::memcpy(dest, &count, sizeof count);
    std::memcpy(dest + sizeof count, text.data(), short_text_bytes); // excess bytes are overwritten later
    size_ -= short_text_bytes - text.size();
  }
  void text(std::string_view text) { append_text(text); }
  void custom(const raft::entry_data& data);
  /// Packs an added field like any other, because more data can follow it here.
  template <std::uint8_t Tag, class T>
  void custom(const encoding::added<Tag, T>& member) {
    encoding::serializer<T>::write(*this, member.value);
  }
  /// Appends a length prefix.
  void count(std::size_t size) { raw(static_cast<std::uint32_t>(size)); }
  /// Appends bytes without a length prefix.
  void append(std::string_view text) {
    if (!text.empty())
      std::memcpy(extend(text.size()), text.data(), text.size());
  }

  /// Reserves space to be filled in by `patch`.
  void skip(std::size_t bytes) { extend(bytes); }
  /// Overwrites bytes at an offset. Precondition: the range lies within the buffer.
  template <class T>
  void patch(std::size_t offset, const T& value) {
    static_assert(std::is_trivially_copyable_v<T>);
    std::memcpy(bytes_.data() + offset, &value, sizeof value);
  }

 private:
  /// Every std::string has at least this capacity (the small-string buffer: 15 bytes in libstdc++, 22 in
  /// libc++), which allows a fixed-size copy. Most traced strings are this short.
  static constexpr std::size_t short_text_bytes = 15;
  static_assert(sizeof(std::string) > short_text_bytes);

  void append_text(std::string_view text);
  /// Extends the buffer and returns the start of the new bytes. Inline, because it runs dozens of times per
  /// record.
  char* extend(std::size_t bytes) {
    if (size_ + bytes > bytes_.size()) [[unlikely]]
      grow(bytes);
    size_ += bytes;
    return bytes_.data() + size_ - bytes;
  }
  void grow(std::size_t bytes);

  entry_packer pack_entry_;
  std::vector<char> bytes_ = std::vector<char>(256);
  std::size_t size_ = 0;
};

using json::json_writer;

/// Writes a JSON string. A long one is truncated and followed by its length and hash, to keep distinct
/// strings distinguishable. In invalid UTF-8, non-ASCII bytes are written like `\x80`. A backslash that could
/// be taken for such an escape is written as `\x5c`.
void write_text(json_writer& writer, std::string_view text);
/// Returns the bytes that `write_text` was given, unless it has truncated them.
std::string bytes_of(std::string_view traced);
/// Like `write_text`, for a sentence that is only shown. It leaves backslashes as they are.
void write_sentence(json_writer& writer, std::string_view text);
/// Writes a number. JSON has none for infinity and NaN, so those become strings.
void write_real(json_writer& writer, double value);

/// Reads values in the order in which a packer wrote them.
class unpacker {
 public:
  explicit unpacker(std::string_view bytes) : rest_(bytes) {}

  template <class T>
  T raw() {
    T value;
    std::memcpy(&value, take(sizeof value).data(), sizeof value);
    return value;
  }
  /// Consumes the next value if it equals `value`, and returns whether it did.
  template <class T>
  bool skip(const T& value) {
    if (std::memcmp(rest_.data(), &value, sizeof value) != 0)
      return false;
    take(sizeof value);
    return true;
  }
  std::size_t count() { return raw<std::uint32_t>(); }
  /// Prints a string, or an object if the string is a typed reply.
  void print_text(json_writer& writer);
  /// Prints an array of strings. A typed command has its name and an object.
  void print_command(json_writer& writer);
  std::string_view rest() const { return rest_; }

 private:
  struct packed_text;
  packed_text next_text();
  std::string_view take(std::size_t bytes) {
    const auto taken = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }

  std::string_view rest_;
};

template <class T>
struct printer;

/// Prints the next value as a member of an object, unless it is absent.
template <class T>
void print_field(unpacker& in, json_writer& writer, std::string_view name) {
  if (printer<T>::skip_absent(in))
    return;
  writer.key(name);
  printer<T>::print(in, writer);
}

/// Formats a packed value of type `T` as JSON.
template <class T>
struct printer {
  static constexpr bool is_named_enum = requires(const T& value) { to_string(value); }
  &&std::is_enum_v<T>;

  static void print(unpacker& in, json_writer& writer) {
    if constexpr (std::is_same_v<T, bool>) {
      writer.boolean(in.raw<bool>());
    } else if constexpr (is_named_enum) {
      writer.string(to_string(in.raw<T>()));
    } else if constexpr (std::is_floating_point_v<T>) {
      write_real(writer, static_cast<double>(in.raw<T>()));
    } else if constexpr (std::is_unsigned_v<T>) {
      writer.number(in.raw<T>());
    } else if constexpr (std::is_signed_v<T>) {
      writer.signed_number(in.raw<T>());
    } else {
      static_assert(has_fields<T>);
      writer.start_object();
      print_members(in, writer);
      writer.end_object();
    }
  }

  /// Prints the fields without braces, omitting absent ones.
  static void print_members(unpacker& in, json_writer& writer) {
    for_each_member<T>(
        [&]<class Member>(std::string_view name, Member T::*) { print_field<Member>(in, writer, name); });
  }

  /// Consumes the next value if it represents an absent field, and returns whether it did.
  static bool skip_absent(unpacker&) { return false; }
};

template <class Tag>
struct printer<strong_uint<Tag>> : printer<std::uint64_t> {};

template <std::uint8_t Tag, class T>
struct printer<encoding::added<Tag, T>> : printer<T> {};

template <>
struct printer<duration> : printer<std::int64_t> {};

template <>
struct printer<instant> : printer<std::int64_t> {
  static bool skip_absent(unpacker& in) { return in.skip(never); }
};

template <>
struct printer<wall_time> : printer<std::int64_t> {
  static bool skip_absent(unpacker& in) { return in.skip(wall_time{}); }
};

template <>
struct printer<replica_id> {
  static void print(unpacker& in, json_writer& writer) { print(in.raw<replica_id>(), writer); }
  static void print(replica_id id, json_writer& writer) {
    constexpr std::string_view digits = "0123456789ABCDEF";
    const auto value = id.value;
    const char text[] = {digits[value >> 12U], digits[value >> 8U & 0xFU], digits[value >> 4U & 0xFU],
                         digits[value & 0xFU]};
    writer.string({text, sizeof text});
  }
  static bool skip_absent(unpacker&) { return false; }
};

template <>
struct printer<std::string> {
  static void print(unpacker& in, json_writer& writer) { in.print_text(writer); }
  static bool skip_absent(unpacker&) { return false; }
};

template <class T>
struct printer<std::vector<T>> {
  static void print(unpacker& in, json_writer& writer) {
    writer.start_array();
    for (auto remaining = in.count(); remaining > 0; --remaining)
      printer<T>::print(in, writer);
    writer.end_array();
  }
  static bool skip_absent(unpacker&) { return false; }
};
template <>
struct printer<command> {
  static void print(unpacker& in, json_writer& writer) { in.print_command(writer); }
  static bool skip_absent(unpacker&) { return false; }
};

/// Prints what the `entry_packer` has packed, or else the member `bytes`.
template <>
struct printer<raft::entry_data> {
  static void print(unpacker& in, json_writer& writer);
  static void print_members(unpacker& in, json_writer& writer);
  static bool skip_absent(unpacker&) { return false; }
};

/// Shared by pointers and optionals.
template <class T>
struct nullable_printer {
  static void print(unpacker& in, json_writer& writer) {
    if (in.raw<bool>())
      printer<T>::print(in, writer);
    else
      writer.null();
  }
  static bool skip_absent(unpacker& in) { return in.skip(false); }
};
template <class T>
struct printer<std::shared_ptr<T>> : nullable_printer<std::remove_const_t<T>> {};
template <class T>
struct printer<std::optional<T>> : nullable_printer<T> {};

/// A variant is printed as an object whose first member is `type`.
template <class... T>
struct printer<std::variant<T...>> {
  static void print(unpacker& in, json_writer& writer) {
    const auto code = in.raw<std::uint8_t>();
    writer.start_object();
    (void)((code == T::code && print_named<T>(in, writer)) || ...);
    writer.end_object();
  }
  static bool skip_absent(unpacker&) { return false; }

 private:
  template <class Alternative>
  static bool print_named(unpacker& in, json_writer& writer) {
    writer.member("type", Alternative::type_name);
    printer<Alternative>::print_members(in, writer);
    return true;
  }
};

/// Packs a bit mask of the fields that differ from `before`, followed by their new values.
template <class T>
void pack_changes(packer& out, const std::optional<T>& before, const T& after) {
  std::uint64_t changed = 0;
  std::uint64_t bit = 1;
  for_each_member<T>([&](std::string_view, auto member) {
    if (!before || !((*before).*member == after.*member))
      changed |= bit;
    bit <<= 1U;
  });
  out.raw(changed);
  for_each_field(after, [&]<class Member>(std::string_view, const Member& value) {
    if ((changed & 1U) != 0)
      encoding::serializer<Member>::write(out, value);
    changed >>= 1U;
  });
}

/// Prints the output of pack_changes<T> as a JSON object.
template <class T>
void print_changes(unpacker& in, json_writer& writer) {
  auto changed = in.raw<std::uint64_t>();
  writer.start_object();
  for_each_member<T>([&]<class Member>(std::string_view name, Member T::*) {
    if ((changed & 1U) != 0) {
      writer.key(name);
      printer<Member>::print(in, writer);
    }
    changed >>= 1U;
  });
  writer.end_object();
}

void pack_decisions(packer& out, const std::vector<raft::decision>& decisions);
/// Prints the output of `pack_decisions` as the member `decisions`, unless there are none.
void print_decisions(unpacker& in, json_writer& writer);

} // namespace troupe::trace
