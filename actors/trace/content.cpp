#include "actors/trace/content.hpp"

#include "protocol/cluster/log_payload.hpp"
#include "protocol/utf8.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <xxhash.h>

namespace troupe::trace {

namespace {

/// JSON requires UTF-8, but values and malformed messages can contain arbitrary bytes.
void sanitize_utf8(std::string& text) {
  if (!is_utf8(text))
    std::replace_if(
        text.begin(), text.end(), [](char ch) { return static_cast<unsigned char>(ch) >= 0x80; }, '?');
}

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

/// Copies only the prefix, because the text may be an entire snapshot.
std::string truncate_text(std::string_view text) {
  auto prefix_size = max_text_bytes;
  while (prefix_size > 0 && (static_cast<unsigned char>(text[prefix_size]) & 0xC0U) == 0x80U)
    --prefix_size; // back up to a character boundary
  std::string prefix(text.substr(0, prefix_size));
  sanitize_utf8(prefix);
  return fmt::format("{}...({} bytes, {:x})", prefix, text.size(), sampled_hash(text));
}

struct traced_write {
  [[maybe_unused]] static constexpr std::string_view type_name = "traced_write";
  std::string session;
  std::uint64_t sequence = 0;
  cluster::database_index database = 0;
  std::optional<cluster::operation> operation;
  static constexpr auto fields() {
    return std::tuple{field{"session", &traced_write::session}, field{"sequence", &traced_write::sequence},
                      field{"database", &traced_write::database},
                      field{"operation", &traced_write::operation}};
  }
};

bool is_plain_command(const cluster::operation& op) {
  const auto* const single = std::get_if<cluster::run_command>(&op);
  return single && single->phase == cluster::blocking_phase::non_blocking &&
         single->caller.user == cluster::default_user_id;
}

} // namespace

void packer::custom(const client_request& request) {
  encoding::serializer<request_id>::write(*this, request.id);
  auto payload = cluster::decode_payload(request.command);
  raw(payload.has_value());
  if (!payload)
    return encoding::serializer<command>::write(*this, request.command);
  encoding::serializer<command>::write(*this, cluster::to_argv(payload->operation));
  traced_write write{std::move(payload->id.session), payload->id.sequence, payload->database, std::nullopt};
  if (!is_plain_command(payload->operation))
    write.operation = std::move(payload->operation);
  encoding::serializer<traced_write>::write(*this, write);
}

void printer<client_request>::print(unpacker& in, json_writer& writer) {
  writer.start_object();
  print_members(in, writer);
  writer.end_object();
}

void printer<client_request>::print_members(unpacker& in, json_writer& writer) {
  writer.key("id");
  printer<request_id>::print(in, writer);
  const bool has_payload = in.raw<bool>();
  writer.key("command");
  printer<command>::print(in, writer);
  if (!has_payload)
    return;
  writer.key("write");
  printer<traced_write>::print(in, writer);
}

void write_text(json_writer& writer, std::string_view text) {
  if (text.size() > max_text_bytes)
    return writer.string(truncate_text(text));
  if (is_utf8(text))
    return writer.string(text);
  std::string readable(text);
  sanitize_utf8(readable);
  writer.string(readable);
}

// Strings are prefixed with 2 * size, plus 1 if they are already truncated.

void packer::append_text(std::string_view text) {
  if (text.size() <= max_text_bytes) {
    count(text.size() * 2);
    return append(text);
  }
  const auto truncated = truncate_text(text);
  count(truncated.size() * 2 + 1);
  append(truncated);
}

void packer::grow(std::size_t bytes) { bytes_.resize(2 * (size_ + bytes)); }

void unpacker::print_text(json_writer& writer) {
  const auto size = count();
  const auto text = take(size / 2);
  if (size % 2 == 0)
    write_text(writer, text);
  else
    writer.string(text);
}

} // namespace troupe::trace
