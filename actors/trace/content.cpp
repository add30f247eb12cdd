#include "actors/trace/content.hpp"

#include "actors/trace/decisions.hpp"

#include "protocol/typed/bytes.hpp"
#include "protocol/typed/print.hpp"
#include "protocol/utf8.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fmt/format.h>
#include <xxhash.h>

namespace troupe::trace {

namespace {

/// Hashes ordinary messages in full. A snapshot can be hundreds of megabytes, so it is sampled to avoid
/// stalling the actor.
std::uint64_t sampled_hash(std::string_view text) {
  if (text.size() <= max_hashed_bytes)
    return XXH3_64bits(text.data(), text.size());
  constexpr std::size_t block = 4'096, blocks = max_hashed_bytes / block;
  const auto last = text.size() - block, step = last / (blocks - 1);
  XXH3_state_t state;
  XXH3_64bits_reset(&state);
  for (std::size_t i = 0; i + 1 < blocks; ++i)
    XXH3_64bits_update(&state, text.data() + i * step, block);
  XXH3_64bits_update(&state, text.data() + last, block);
  return XXH3_64bits_digest(&state);
}

constexpr std::size_t escape_length = 4;

/// Returns the byte for which the escape at the start of `text` stands, if there is one.
std::optional<char> leading_escape(std::string_view text) {
  unsigned byte = 0;
  if (text.size() >= escape_length && text.starts_with("\\x"))
    std::from_chars(text.data() + 2, text.data() + escape_length, byte, 16);
  return byte >= 0x80 || byte == '\\' ? std::optional(static_cast<char>(byte)) : std::nullopt;
}

std::string escape_bytes(std::string_view text) {
  const bool is_valid = is_utf8(text);
  std::string escaped;
  for (; !text.empty(); text.remove_prefix(1))
    if (const auto byte = static_cast<unsigned char>(text.front());
        (byte >= 0x80 && !is_valid) || leading_escape(text))
      escaped += fmt::format("\\x{:02x}", byte);
    else
      escaped += text.front();
  return escaped;
}

/// Keeps long texts distinguishable that begin alike.
std::string size_and_hash(std::string_view text) {
  return fmt::format("{} bytes, {:x}", text.size(), sampled_hash(text));
}

/// Copies only the prefix, because the text may be an entire snapshot.
std::string truncate_text(std::string_view text) {
  return fmt::format("{}...({})", text.substr(0, utf8_boundary(text, max_text_bytes)), size_and_hash(text));
}

/// No string has this prefix, because a truncated one is never empty.
constexpr std::size_t printed_prefix = 1;

} // namespace

/// A typed value. Its fields are one string, because as JSON members, such names as `term` and `type` would
/// be taken for those of a message.
struct traced_document {
  std::string line;
  std::vector<std::string> keys;
  std::string abridged; ///< the `size_and_hash`, if the line lacks a part of the value

  /// Returns nullopt for bytes that are no typed value.
  static std::optional<traced_document> of(std::string_view bytes);

  void write(json_writer& writer, bool with_keys) const {
    writer.start_object();
    writer.member("typed", line);
    if (with_keys) {
      writer.key("keys");
      writer.start_array();
      for (const auto& key : keys)
        write_text(writer, key);
      writer.end_array();
    }
    if (!abridged.empty())
      writer.member("abridged", abridged);
    writer.end_object();
  }
};

std::optional<traced_document> traced_document::of(std::string_view bytes) {
  if (!bytes.starts_with(typed::document_mark))
    return std::nullopt;
  auto printed = typed::print_with_values(bytes, max_text_bytes);
  if (!printed)
    return std::nullopt;
  return traced_document{std::move(printed->line), std::move(printed->values),
                         printed->is_abridged ? size_and_hash(bytes) : ""};
}

void packer::custom(const raft::entry_data& data) {
  const auto printer_offset = size_;
  raw(member_printer{});
  if (const auto print = pack_entry_ ? pack_entry_(*this, data) : nullptr)
    patch(printer_offset, print);
  else
    text(data.view());
}

void printer<raft::entry_data>::print(unpacker& in, json_writer& writer) {
  writer.object([&] { print_members(in, writer); });
}

void printer<raft::entry_data>::print_members(unpacker& in, json_writer& writer) {
  if (const auto print_decoded = in.raw<member_printer>())
    return print_decoded(in, writer);
  writer.key("bytes");
  in.print_text(writer);
}

void write_text(json_writer& writer, std::string_view text) {
  if (text.size() > max_text_bytes)
    return writer.string(escape_bytes(truncate_text(text)));
  if (is_utf8(text) && text.find("\\x") == text.npos)
    return writer.string(text);
  writer.string(escape_bytes(text));
}

std::string bytes_of(std::string_view traced) {
  std::string bytes;
  while (!traced.empty()) {
    const auto escaped = leading_escape(traced);
    bytes += escaped.value_or(traced.front());
    traced.remove_prefix(escaped ? escape_length : 1);
  }
  return bytes;
}

void write_sentence(json_writer& writer, std::string_view text) {
  writer.string(text.size() > max_text_bytes ? truncate_text(text) : text);
}

void write_real(json_writer& writer, double value) {
  std::isfinite(value) ? writer.real(value) : writer.string(fmt::to_string(value));
}

// Strings are prefixed with 2 * size, plus 1 if they are already truncated. The prefix `printed_prefix`
// announces a `traced_document` instead.

void packer::append_text(std::string_view text) {
  const auto add = [this](std::string_view bytes, std::size_t prefix) {
    count(prefix);
    append(bytes);
  };
  if (text.size() <= max_text_bytes ||
      (text.size() <= max_copied_document_bytes && text.starts_with(typed::document_mark)))
    return add(text, text.size() * 2);
  if (const auto document = traced_document::of(text)) {
    count(printed_prefix);
    add(document->line, document->line.size());
    add(document->abridged, document->abridged.size());
    count(document->keys.size());
    for (const auto& key : document->keys)
      add(key, key.size());
    return;
  }
  const auto truncated = truncate_text(text);
  add(truncated, truncated.size() * 2 + 1);
}

void packer::grow(std::size_t bytes) { bytes_.resize(2 * (size_ + bytes)); }

struct unpacker::packed_text {
  std::string_view bytes;
  bool is_truncated = false;
  std::optional<traced_document> document{}; ///< if it is set, `bytes` may be empty

  void find_document() {
    if (!document && !is_truncated)
      document = traced_document::of(bytes);
  }
  void write(json_writer& writer, bool with_keys = false) const {
    if (document)
      document->write(writer, with_keys);
    else if (is_truncated)
      writer.string(escape_bytes(bytes));
    else
      write_text(writer, bytes);
  }
};

unpacker::packed_text unpacker::next_text() {
  if (const auto prefix = count(); prefix != printed_prefix)
    return {take(prefix / 2), prefix % 2 == 1};
  traced_document document;
  document.line = take(count());
  document.abridged = take(count());
  document.keys.resize(count());
  for (auto& key : document.keys)
    key = take(count());
  return {{}, false, std::move(document)};
}

void unpacker::print_text(json_writer& writer) {
  auto text = next_text();
  text.find_document();
  text.write(writer);
}

void unpacker::print_command(json_writer& writer) {
  const auto size = count();
  bool is_typed = false;
  writer.start_array();
  for (std::size_t position = 0; position < size; ++position) {
    auto argument = next_text();
    if (is_typed) // the absent values, which are constants of the program
      continue;
    if (position == 1 && size <= 3) {
      argument.find_document();
      is_typed = argument.document.has_value();
    }
    argument.write(writer, is_typed);
  }
  writer.end_array();
}

void pack_decisions(packer& out, const std::vector<raft::decision>& decisions) {
  out.count(decisions.size());
  for (const auto& made : decisions)
    out.raw(made);
}

namespace {

void print_decision(const raft::decision& made, json_writer& writer) {
  const auto replica = [&](std::string_view name, replica_id id) {
    if (id != no_replica)
      writer.member(name, to_string(id));
  };
  const auto number = [&](std::string_view name, std::uint64_t value) {
    if (value != 0)
      writer.member(name, value);
  };
  writer.member("act", name_of(made.what));
  replica("peer", made.peer);
  writer.member("because", name_of(made.why.kind));
  replica("other", made.why.other);
  number("count", made.why.count);
  number("term", made.why.term.value);
  number("own_term", made.why.own_term.value);
  number("index", made.why.index.value);
  number("own_index", made.why.own_index.value);
  number("time", static_cast<std::uint64_t>(made.why.time.count()));
}

} // namespace

void print_decisions(unpacker& in, json_writer& writer) {
  auto remaining = in.count();
  if (remaining == 0)
    return;
  writer.key("decisions");
  writer.start_array();
  for (; remaining > 0; --remaining)
    writer.object([&] { print_decision(in.raw<raft::decision>(), writer); });
  writer.end_array();
}

} // namespace troupe::trace
