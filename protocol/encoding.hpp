#pragma once
// The binary encoding of log records, peer messages and trace buffers. It is derived from each struct's field
// list (protocol/fields.hpp) and type code. test/protocol/encoding_test.cpp pins the format.
//
//   integer, term, index, time   fixed width, little-endian
//   string, entry data           4-byte length, then the bytes
//   command                      4-byte argument count, then each argument as a string
//   vector                       4-byte count, then the items
//   optional, shared_ptr         0, or 1 followed by the value
//   variant                      1-byte type code, then the fields

#include "protocol/command.hpp"
#include "protocol/fields.hpp"
#include "protocol/raft/entry_data.hpp"
#include "protocol/types.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

namespace troupe::encoding {

static_assert(std::endian::native == std::endian::little, "the encoding assumes a little-endian host");

/// Appends encoded values to a string.
class writer {
 public:
  explicit writer(std::string& out) : out_(out) {}
  template <class T>
  void raw(const T& value) {
    static_assert(std::is_trivially_copyable_v<T>);
    char bytes[sizeof value];
    std::memcpy(bytes, &value, sizeof value);
    out_.append(bytes, sizeof value);
  }
  void count(std::size_t size) { raw(static_cast<std::uint32_t>(size)); }
  void text(std::string_view text) {
    count(text.size());
    out_ += text;
  }

 private:
  std::string& out_;
};

/// Writes encoded values to memory that is large enough; see `encoded_size`.
class buffer_writer {
 public:
  explicit buffer_writer(char* out) : out_(out) {}
  template <class T>
  void raw(const T& value) {
    static_assert(std::is_trivially_copyable_v<T>);
    std::memcpy(out_, &value, sizeof value);
    out_ += sizeof value;
  }
  void count(std::size_t size) { raw(static_cast<std::uint32_t>(size)); }
  void text(std::string_view text) {
    count(text.size());
    out_ = std::copy(text.begin(), text.end(), out_);
  }

 private:
  char* out_;
};

/// Counts the bytes that a `writer` would append.
struct size_counter {
  std::size_t bytes = 0;

  template <class T>
  void raw(const T&) {
    bytes += sizeof(T);
  }
  void count(std::size_t) { bytes += sizeof(std::uint32_t); }
  void text(std::string_view value) { bytes += sizeof(std::uint32_t) + value.size(); }
};

/// Decodes values. Errors are sticky: after a failure, all reads return empty values.
class reader {
 public:
  explicit reader(std::string_view bytes) : rest_(bytes) {}
  template <class T>
  T raw() {
    static_assert(std::is_trivially_copyable_v<T>);
    T value{};
    if (const auto bytes = take(sizeof value); bytes.size() == sizeof value)
      std::memcpy(&value, bytes.data(), sizeof value);
    return value;
  }
  bool boolean() {
    const auto byte = raw<std::uint8_t>();
    if (byte > 1)
      fail();
    return byte == 1;
  }
  /// Reads an item count. Fails if the remaining input cannot hold that many items, which bounds allocations.
  std::size_t count(std::size_t min_item_bytes = 1) {
    const auto size = raw<std::uint32_t>();
    if (size > rest_.size() / min_item_bytes)
      fail();
    return failed_ ? 0 : size;
  }
  std::string_view text() { return take(raw<std::uint32_t>()); }
  std::string_view take(std::size_t bytes) {
    if (bytes > rest_.size()) [[unlikely]] {
      fail();
      return rest_;
    }
    const std::string_view taken(rest_.data(), bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }
  void fail() {
    failed_ = true;
    rest_.remove_suffix(rest_.size()); // so that no later read needs to check the flag
  }
  bool failed() const { return failed_; }
  bool is_at_end() const { return !failed_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool failed_ = false;
};

/// Encodes and decodes a `T`. `Out` must provide `raw`, `count` and `text`, as `writer` does. It may
/// also provide `custom(const T&)` to encode a struct in its own way.
template <class T>
struct serializer {
  template <class Out>
  static void write(Out& out, const T& value) {
    if constexpr (requires { out.custom(value); })
      out.custom(value);
    else if constexpr (has_fields<T>)
      for_each_field(value,
                     [&]<class M>(std::string_view, const M& member) { serializer<M>::write(out, member); });
    else
      out.raw(value);
  }
  static void read(reader& in, T& value) {
    if constexpr (has_fields<T>)
      for_each_field(value, [&]<class M>(std::string_view, M& member) { serializer<M>::read(in, member); });
    else if constexpr (std::is_same_v<T, bool>)
      value = in.boolean();
    else
      value = in.raw<T>();
  }
};

template <>
struct serializer<std::string> {
  template <class Out>
  static void write(Out& out, const std::string& text) {
    out.text(text);
  }
  static void read(reader& in, std::string& text) { text = in.text(); }
};

template <>
struct serializer<raft::entry_data> {
  template <class Out>
  static void write(Out& out, const raft::entry_data& data) {
    if constexpr (requires { out.custom(data); })
      out.custom(data);
    else
      out.text(data.view());
  }
  static void read(reader& in, raft::entry_data& data) { data = raft::entry_data(in.text()); }
};

template <>
struct serializer<command> {
  template <class Out>
  static void write(Out& out, const command& cmd) {
    out.count(cmd.size());
    for (std::size_t n = 0; n < cmd.size(); ++n)
      out.text(cmd[n]);
  }
  static void read(reader& in, command& cmd) {
    std::array<std::string_view, 8> few; // saves an allocation for most commands
    const auto count = in.count(sizeof(std::uint32_t));
    std::vector<std::string_view> many(count > few.size() ? count : 0);
    const std::span args(many.empty() ? few.data() : many.data(), count);
    for (auto& arg : args)
      arg = in.text();
    cmd = command(args);
  }
};

template <class T>
struct serializer<std::vector<T>> {
  template <class Out>
  static void write(Out& out, const std::vector<T>& list) {
    out.count(list.size());
    for (const auto& item : list)
      serializer<T>::write(out, item);
  }
  static void read(reader& in, std::vector<T>& list) {
    list.clear();
    for (auto remaining = in.count(); remaining > 0 && !in.failed(); --remaining)
      serializer<T>::read(in, list.emplace_back());
  }
};

template <class T>
struct serializer<std::optional<T>> {
  template <class Out>
  static void write(Out& out, const std::optional<T>& value) {
    out.raw(value.has_value());
    if (value)
      serializer<T>::write(out, *value);
  }
  static void read(reader& in, std::optional<T>& value) {
    value.reset();
    if (in.boolean())
      serializer<T>::read(in, value.emplace());
  }
};

template <class T>
struct serializer<std::shared_ptr<T>> {
  using value_type = std::remove_const_t<T>;
  template <class Out>
  static void write(Out& out, const std::shared_ptr<T>& value) {
    out.raw(value != nullptr);
    if (value)
      serializer<value_type>::write(out, *value);
  }
  static void read(reader& in, std::shared_ptr<T>& value) {
    value.reset();
    if (in.raw<std::uint8_t>() == 0)
      return;
    auto result = std::make_shared<value_type>();
    serializer<value_type>::read(in, *result);
    value = std::move(result);
  }
};

template <class... T>
struct serializer<std::variant<T...>> {
  template <std::uint8_t code>
  static constexpr int types_with_code = (int{T::code == code} + ...);
  static_assert(((types_with_code<T::code> == 1) && ...), "two types have the same code");

  template <class Out>
  static void write(Out& out, const std::variant<T...>& value) {
    std::visit(
        [&]<class Alternative>(const Alternative& alternative) {
          out.raw(Alternative::code);
          serializer<Alternative>::write(out, alternative);
        },
        value);
  }
  static void read(reader& in, std::variant<T...>& value) {
    const auto code = in.raw<std::uint8_t>();
    if (!(read_if<T>(in, code, value) || ...))
      in.fail();
  }

 private:
  template <class Alternative>
  static bool read_if(reader& in, std::uint8_t code, std::variant<T...>& value) {
    if (code != Alternative::code)
      return false;
    serializer<Alternative>::read(in, value.template emplace<Alternative>());
    return true;
  }
};

template <class T>
void write(std::string& out, const T& value) {
  writer encoder(out);
  serializer<T>::write(encoder, value);
}

template <class T>
std::size_t encoded_size(const T& value) {
  size_counter counter;
  serializer<T>::write(counter, value);
  return counter.bytes;
}

/// Encodes a value as the data of a log entry, with one allocation.
template <class T>
raft::entry_data to_entry_data(const T& value) {
  return raft::entry_data::build(encoded_size(value), [&](char* bytes) {
    buffer_writer out(bytes);
    serializer<T>::write(out, value);
  });
}

} // namespace troupe::encoding
