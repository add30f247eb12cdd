#pragma once
// The binary encoding of log records, peer messages and trace buffers. It is derived from each struct's field
// list (protocol/fields.hpp) and type code. test/protocol/encoding_test.cpp pins the format.
//
//   integer, term, index, time   fixed width, little-endian
//   string                       4-byte length, then the bytes
//   command                      4-byte argument count, then each argument as a string
//   vector                       4-byte count, then the items
//   optional, shared_ptr         0, or 1 followed by the value
//   variant                      1-byte type code, then the fields

#include "protocol/command.hpp"
#include "protocol/fields.hpp"
#include "protocol/types.hpp"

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
  void count(std::size_t n) { raw(static_cast<std::uint32_t>(n)); }
  void text(std::string_view text) {
    count(text.size());
    out_ += text;
  }

 private:
  std::string& out_;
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
  bool truth() {
    const auto byte = raw<std::uint8_t>();
    if (byte > 1)
      fail();
    return byte == 1;
  }
  /// Reads an item count. Fails if the remaining input cannot hold that many items, which bounds allocations.
  std::size_t count(std::size_t least_bytes = 1) {
    const auto n = raw<std::uint32_t>();
    if (n > rest_.size() / least_bytes)
      fail();
    return failed_ ? 0 : n;
  }
  std::string_view text() { return take(raw<std::uint32_t>()); }
  std::string_view take(std::size_t bytes) {
    if (bytes > rest_.size())
      fail();
    const auto taken = rest_.substr(0, failed_ ? 0 : bytes);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  void fail() { failed_ = true; }
  bool failed() const { return failed_; }
  bool is_at_end() const { return !failed_ && rest_.empty(); }

 private:
  std::string_view rest_;
  bool failed_ = false;
};

/// Encodes and decodes a `T`. `Out` must provide `raw`, `count` and `text`, as `writer` does.
template <class T>
struct form {
  template <class Out>
  static void write(Out& out, const T& value) {
    if constexpr (has_fields<T>)
      for_each_field(value, [&]<class M>(std::string_view, const M& m) { form<M>::write(out, m); });
    else
      out.raw(value);
  }
  static void read(reader& in, T& value) {
    if constexpr (has_fields<T>)
      for_each_field(value, [&]<class M>(std::string_view, M& m) { form<M>::read(in, m); });
    else if constexpr (std::is_same_v<T, bool>)
      value = in.truth();
    else
      value = in.raw<T>();
  }
};

template <>
struct form<std::string> {
  template <class Out>
  static void write(Out& out, const std::string& text) {
    out.text(text);
  }
  static void read(reader& in, std::string& text) { text = in.text(); }
};

template <>
struct form<command> {
  template <class Out>
  static void write(Out& out, const command& c) {
    out.count(c.size());
    for (std::size_t n = 0; n < c.size(); ++n)
      out.text(c[n]);
  }
  static void read(reader& in, command& c) {
    std::vector<std::string_view> words(in.count(sizeof(std::uint32_t)));
    for (auto& word : words)
      word = in.text();
    c = command(words);
  }
};

template <class T>
struct form<std::vector<T>> {
  template <class Out>
  static void write(Out& out, const std::vector<T>& list) {
    out.count(list.size());
    for (const auto& item : list)
      form<T>::write(out, item);
  }
  static void read(reader& in, std::vector<T>& list) {
    list.clear();
    for (auto left = in.count(); left > 0 && !in.failed(); --left)
      form<T>::read(in, list.emplace_back());
  }
};

template <class T>
struct form<std::optional<T>> {
  template <class Out>
  static void write(Out& out, const std::optional<T>& maybe) {
    out.raw(maybe.has_value());
    if (maybe)
      form<T>::write(out, *maybe);
  }
  static void read(reader& in, std::optional<T>& maybe) {
    maybe.reset();
    if (in.raw<std::uint8_t>() != 0)
      form<T>::read(in, maybe.emplace());
  }
};

template <class T>
struct form<std::shared_ptr<T>> {
  using value_type = std::remove_const_t<T>;
  template <class Out>
  static void write(Out& out, const std::shared_ptr<T>& maybe) {
    out.raw(maybe != nullptr);
    if (maybe)
      form<value_type>::write(out, *maybe);
  }
  static void read(reader& in, std::shared_ptr<T>& maybe) {
    maybe.reset();
    if (in.raw<std::uint8_t>() == 0)
      return;
    auto made = std::make_shared<value_type>();
    form<value_type>::read(in, *made);
    maybe = std::move(made);
  }
};

template <class... T>
struct form<std::variant<T...>> {
  template <std::uint8_t code>
  static constexpr int types_with = (int{T::code == code} + ...);
  static_assert(((types_with<T::code> == 1) && ...), "two types have the same code");

  template <class Out>
  static void write(Out& out, const std::variant<T...>& one_of) {
    std::visit(
        [&]<class Meaning>(const Meaning& m) {
          out.raw(Meaning::code);
          form<Meaning>::write(out, m);
        },
        one_of);
  }
  static void read(reader& in, std::variant<T...>& one_of) {
    const auto code = in.raw<std::uint8_t>();
    if (!(read_if<T>(in, code, one_of) || ...))
      in.fail();
  }

 private:
  template <class Meaning>
  static bool read_if(reader& in, std::uint8_t code, std::variant<T...>& one_of) {
    if (code != Meaning::code)
      return false;
    form<Meaning>::read(in, one_of.template emplace<Meaning>());
    return true;
  }
};

template <class T>
void write(std::string& out, const T& value) {
  writer w(out);
  form<T>::write(w, value);
}

} // namespace troupe::encoding
