#include "protocol/typed/print.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/schema.hpp"
#include "protocol/utf8.hpp"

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

/// Walks over a document until it has enough text.
class printer {
 public:
  printer(std::size_t max_bytes, bool keeps_values) : max_bytes_(max_bytes), keeps_values_(keeps_values) {}

  std::optional<printed_document> run(std::string_view document, bool is_whole) && {
    if (!document.starts_with(document_mark))
      return std::nullopt;
    try {
      const auto [described, data] = split_document(document);
      in_ = byte_reader(data);
      if (described.empty())
        add("(refused)");
      else
        print(schema(described).root());
      if (!has_stopped_)
        in_.expect_end();
    } catch (const unreadable&) {
      if (is_whole)
        return std::nullopt;
      stop();
    }
    return std::move(out_);
  }

 private:
  /// The end of a container can only be found by reading all its items. This bounds that work.
  static constexpr std::size_t max_skipped_values = 1'000;
  static constexpr std::size_t min_string_bytes = 8;
  static constexpr std::size_t max_prefix_bytes = 64; ///< of a string that is too long
  static constexpr std::size_t min_container_bytes = 64;

  bool is_showing() const { return !is_skipping_ && !has_stopped_; }
  void add(std::string_view text) {
    if (is_showing())
      out_.line += text;
  }
  void add_name(std::string_view name) {
    if (is_showing())
      out_.line += printable(name);
  }
  void add_value(std::string_view value) {
    if (keeps_values_ && is_showing())
      out_.values.emplace_back(value);
  }
  void add_word(std::string_view word) {
    add_value(word);
    add(word);
  }
  void add_bytes(std::string_view bytes) {
    if (!is_showing())
      return;
    const auto max_bytes = std::max(max_bytes_ / 2, min_string_bytes);
    if (bytes.size() <= max_bytes) {
      add_value(bytes);
      return add(quote(bytes, max_bytes));
    }
    const auto prefix = bytes.substr(0, utf8_boundary(bytes, std::min(max_bytes, max_prefix_bytes)));
    add(fmt::format("{}... ({} bytes)", quote(prefix, max_bytes), bytes.size()));
    out_.is_abridged = true;
  }
  void stop() {
    add("...");
    out_.is_abridged = has_stopped_ = true;
  }

  void print(const type& of) {
    if (has_stopped_ ||
        (is_skipping_ ? ++skipped_values_ > max_skipped_values : out_.line.size() > max_bytes_))
      return stop();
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
      const auto start = out_.line.size();
      print(*of.parts[0].of);
      add(unit_of(of));
      add_value(std::string_view(out_.line).substr(start));
    } else if (of.what == kind::enumeration) {
      const auto index = in_.number(of.parts.size());
      add_word(index < of.parts.size() ? printable(of.parts[index].name)
                                       : std::to_string(static_cast<std::int64_t>(in_.number())));
    } else {
      in_.number(0);
      add("ok");
    }
  }

  void print_choice(const type& of) {
    if (of.parts.empty())
      byte_reader::fail("a variant has no alternative");
    const auto index = in_.number(of.parts.size() - 1);
    const auto& held = of.parts[index];
    if (held.of->what == kind::nothing) {
      add(of.what == kind::expected ? (index == 0 ? "ok" : "error") : "none");
    } else if (of.what == kind::expected && index == 1) {
      add("error(");
      print(*held.of);
      add(")");
    } else {
      if (held.of->what == kind::record)
        add_name(held.name);
      print(*held.of);
    }
  }

  void print_fields(const type& of) {
    if (of.parts.empty())
      in_.number(0);
    add(of.what == kind::record ? "{" : "(");
    for (const auto& field : of.parts) {
      add(&field == of.parts.data() ? "" : ", ");
      if (of.what == kind::record) {
        add_name(field.name);
        add(": ");
      }
      print(*field.of);
      if (has_stopped_)
        return;
    }
    add(of.what == kind::record ? "}" : ")");
  }

  void print_items(const type& of) {
    const auto count = of.what == kind::array && of.number > 0
                           ? of.number
                           : in_.number(of.what == kind::array ? 0 : UINT64_MAX);
    const auto& item = *of.parts[0].of;
    if (item.what == kind::byte && !is_map(of.what))
      return add_bytes(in_.raw(count));
    const std::string_view closing = is_map(of.what) ? "}" : "]";
    const auto start = out_.line.size();
    const bool was_skipping = is_skipping_;
    add(is_map(of.what) ? "{" : "[");
    for (std::uint64_t i = 0; i < count && !has_stopped_; ++i) {
      add(i == 0 ? "" : ", ");
      if (is_showing() && out_.line.size() - start > std::max(max_bytes_ / 2, min_container_bytes)) {
        add(fmt::format("... ({} items){}", count, closing));
        out_.is_abridged = is_skipping_ = true;
      }
      print(item);
      if (is_map(of.what)) {
        add(": ");
        print(*of.parts[1].of);
      }
    }
    add(closing);
    if (std::exchange(is_skipping_, was_skipping) && !was_skipping && has_stopped_)
      out_.line += "...";
  }

  printed_document out_;
  byte_reader in_{{}};
  std::size_t max_bytes_, depth_ = 0, skipped_values_ = 0;
  bool keeps_values_;
  bool is_skipping_ = false; ///< it reads the rest of a long container
  bool has_stopped_ = false;
};

} // namespace

std::optional<printed_document> print_with_values(std::string_view document, std::size_t limit,
                                                  bool is_whole) {
  return printer(limit, true).run(document, is_whole);
}

std::optional<std::string> print(std::string_view document, std::size_t limit, bool is_whole) {
  auto printed = printer(limit, false).run(document, is_whole);
  return printed ? std::optional(std::move(printed->line)) : std::nullopt;
}

std::optional<std::string> print(const command& cmd, std::size_t limit) {
  if (cmd.size() != 2 && cmd.size() != 3)
    return std::nullopt;
  const auto fields = print(cmd[1], limit);
  if (!fields || !fields->starts_with('{'))
    return std::nullopt;
  return printable(cmd[0]) + *fields;
}

std::string describe_command(const command& cmd) {
  const auto named = print(cmd);
  return named ? *named : printable(to_string(cmd));
}

std::string describe_reply(std::string_view reply) {
  const auto named = print(reply);
  return named ? *named : quote(reply);
}

std::string describe_hidden_difference(std::string_view first, std::string_view second) {
  if (const auto line = print(first); first == second || !line || line != print(second))
    return "";
  const auto types =
      differences(schema(split_document(first).schema), schema(split_document(second).schema), "reply");
  if (!types.empty())
    return " (" + types.front() + ')';
  return fmt::format(" (they first differ at byte {})",
                     std::ranges::mismatch(first, second).in1 - first.begin());
}

} // namespace troupe::typed
