#include "protocol/typed/print.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/schema.hpp"

#include <fmt/format.h>

#include <bit>

namespace troupe::typed {

namespace {

std::string unit_of(const type& duration) {
  struct unit {
    std::uint64_t number, divisor;
    const char* symbol;
  };
  constexpr unit known[] = {{1, 1'000'000'000, "ns"}, {1, 1'000'000, "us"}, {1, 1'000, "ms"}, {1, 1, "s"},
                            {60, 1, "min"},           {3'600, 1, "h"},      {86'400, 1, "d"}};
  for (const auto& [number, divisor, symbol] : known)
    if (number == duration.number && divisor == duration.divisor)
      return symbol;
  return fmt::format("[{}/{}]s", duration.number, duration.divisor);
}

/// Walks over a document until it has enough text, or enough values.
class printer {
 public:
  printer(std::size_t max_bytes, std::size_t max_values) : max_bytes_(max_bytes), max_values_(max_values) {}

  /// Returns false if the bytes are no document.
  bool run(std::string_view document, bool is_whole) {
    try {
      const auto [described, data] = split_document(document);
      in_ = byte_reader(data);
      if (described.empty())
        line = "(refused)";
      else
        print(schema(described).root());
      in_.expect_end();
    } catch (const enough&) {
      line += "...";
    } catch (const unreadable&) {
      line += "...";
      return !is_whole && document.starts_with(document_mark);
    }
    return true;
  }

  std::string line;
  std::vector<std::string> values;

 private:
  struct enough {};

  void add_value(std::string_view value) {
    if (values.size() < max_values_)
      values.emplace_back(value);
  }
  void add_word(const std::string& word) {
    add_value(word);
    line += word;
  }
  void add_bytes(std::string_view bytes) {
    add_value(bytes);
    line += quote(bytes, std::max<std::size_t>(max_bytes_ / 2, 8));
  }

  void print(const type& of) {
    if (line.size() > max_bytes_ || (max_values_ > 0 && values.size() == max_values_))
      throw enough{};
    const nesting level(depth_);
    if (has_width(of.what))
      add_word(number(of));
    else if (is_choice(of.what))
      print_choice(of);
    else if (of.what == kind::record || of.what == kind::tuple)
      print_fields(of);
    else if (is_container(of.what) || of.what == kind::array)
      print_items(of);
    else
      print_plain(of);
  }

  std::string number(const type& of) {
    if (of.what == kind::floating) {
      std::uint64_t bits = 0;
      std::memcpy(&bits, in_.raw(of.bytes).data(), of.bytes);
      return of.bytes == sizeof(float)
                 ? fmt::to_string(std::bit_cast<float>(static_cast<std::uint32_t>(bits)))
                 : fmt::to_string(std::bit_cast<double>(bits));
    }
    if (of.what == kind::unsigned_integer)
      return std::to_string(of.bytes == 1 ? in_.byte() : in_.number());
    return std::to_string(of.bytes == 1 ? static_cast<std::int8_t>(in_.byte()) : from_zigzag(in_.number()));
  }

  void print_plain(const type& of) {
    if (of.what == kind::string) {
      add_bytes(in_.text());
    } else if (of.what == kind::byte) {
      add_bytes(in_.raw(1));
    } else if (of.what == kind::boolean) {
      add_word(in_.number(1) == 1 ? "true" : "false");
    } else if (of.what == kind::duration) {
      print(*of.parts[0].of);
      line += unit_of(of);
    } else if (of.what == kind::enumeration) {
      const auto index = in_.number(of.parts.size());
      add_word(index < of.parts.size() ? printable(of.parts[index].name) : std::to_string(in_.number()));
    } else {
      in_.number(0);
      line += "ok";
    }
  }

  void print_choice(const type& of) {
    if (of.parts.empty())
      byte_reader::fail("a variant has no alternative");
    const auto index = in_.number(of.parts.size() - 1);
    const auto& held = of.parts[index];
    if (held.of->what == kind::nothing) {
      line += of.what == kind::expected ? (index == 0 ? "ok" : "error") : "none";
    } else if (of.what == kind::expected && index == 1) {
      line += "error(";
      print(*held.of);
      line += ')';
    } else {
      if (held.of->what == kind::record)
        line += printable(held.name);
      print(*held.of);
    }
  }

  void print_fields(const type& of) {
    if (of.parts.empty())
      in_.number(0);
    line += of.what == kind::record ? '{' : '(';
    for (const auto& field : of.parts) {
      line += &field == of.parts.data() ? "" : ", ";
      if (of.what == kind::record)
        line += printable(field.name) + ": ";
      print(*field.of);
    }
    line += of.what == kind::record ? '}' : ')';
  }

  void print_items(const type& of) {
    const auto count = of.what == kind::array && of.number > 0
                           ? of.number
                           : in_.number(of.what == kind::array ? 0 : UINT64_MAX);
    const auto& item = *of.parts[0].of;
    if (item.what == kind::byte && !is_map(of.what))
      return add_bytes(in_.raw(count));
    line += is_map(of.what) ? '{' : '[';
    for (std::uint64_t i = 0; i < count; ++i) {
      line += i == 0 ? "" : ", ";
      print(item);
      if (is_map(of.what)) {
        line += ": ";
        print(*of.parts[1].of);
      }
    }
    line += is_map(of.what) ? '}' : ']';
  }

  byte_reader in_{{}};
  std::size_t max_bytes_, max_values_, depth_ = 0;
};

} // namespace

std::optional<std::string> print(std::string_view document, std::size_t limit, bool is_whole) {
  printer text(limit, 0);
  if (!document.starts_with(document_mark) || !text.run(document, is_whole))
    return std::nullopt;
  return std::move(text.line);
}

std::optional<std::string> print(const command& cmd, std::size_t limit) {
  if (cmd.size() != 2 && cmd.size() != 3)
    return std::nullopt;
  const auto fields = print(cmd[1], limit);
  if (!fields || !fields->starts_with('{'))
    return std::nullopt;
  return printable(cmd[0]) + *fields;
}

std::vector<std::string> values_of(std::string_view document, std::size_t limit, bool is_whole) {
  printer text(64 << 10, limit);
  if (limit == 0 || !document.starts_with(document_mark) || !text.run(document, is_whole))
    return {};
  return std::move(text.values);
}

} // namespace troupe::typed
