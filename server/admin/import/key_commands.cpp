#include "server/admin/import/key_commands.hpp"

#include "server/resp/limits.hpp"
#include "server/resp/node_status.hpp"
#include "server/store/rdb/payload.hpp"
#include "server/store/rdb/unportable.hpp"
#include "server/store/reply.hpp"

#include <fmt/format.h>

#include <set>

namespace troupe::admin {

namespace {

constexpr std::size_t max_chunk_bytes = resp::mebibyte;
constexpr std::size_t max_chunk_args = 10'000;
/// A larger value is not encoded at all. RESTORE charges this size to `max-request-memory`.
constexpr std::size_t max_restored_value_bytes = 32 * resp::mebibyte;

void write_field_expiries(const std::string& key, const store::hash& fields, const command_sink& sink) {
  if (!fields.has_expiries())
    return;
  fields.for_each([&](const store::hash::entry& entry) {
    if (entry.expires_at != max_wall_time)
      sink({"HPEXPIREAT", key, std::to_string(entry.expires_at.ms), "FIELDS", "1", std::string(entry.field)});
  });
}

std::set<store::stream_id> deleted_pending_ids(const store::stream& stream) {
  std::set<store::stream_id> ids;
  for (const auto& group : stream.groups())
    for (const auto& pending : group.value.pending())
      if (!stream.entries().find(pending.key))
        ids.insert(pending.key);
  return ids;
}

/// Sets a group's position, consumers and pending entries. Precondition: the target has the pending messages,
/// because XCLAIM cannot claim others.
void write_consumer_group(const std::string& key, const std::string& name, const store::consumer_group& group,
                          const command_sink& sink) {
  sink({"XGROUP", "SETID", key, name, format_id(group.last_id), "ENTRIESREAD",
        std::to_string(group.entries_read.value_or(-1))});
  for (const auto& consumer : group.consumers())
    sink({"XGROUP", "CREATECONSUMER", key, name, std::string(consumer.key.view())});
  for (const auto& pending : group.pending())
    sink({"XCLAIM", key, name, std::string(pending.value.consumer.view()), "0", format_id(pending.key),
          "TIME", std::to_string(pending.value.time.ms), "RETRYCOUNT", std::to_string(pending.value.count),
          "FORCE", "JUSTID"});
}

/// Returns the command that writes the bytes after `max_string_bytes`, as a field that begins one bit
/// earlier. Throws if their 64th bit is set, which only BITOP NOT can do.
arg_list overhang_command(const std::string& key, const store::byte_string& bytes) {
  constexpr auto first_bit = 8 * store::max_string_bytes - 1;
  const auto bit_at = [&bytes](std::size_t offset) {
    return (static_cast<unsigned char>(bytes.piece_at(offset / 8).front()) & (0x80U >> offset % 8)) != 0;
  };
  const auto end = std::min(8 * bytes.size(), first_bit + 64);
  if (end < 8 * bytes.size() && bit_at(end))
    throw std::runtime_error("no command can set the last bit of this string, which is longer than 512 MB");
  std::int64_t field = bit_at(first_bit) ? -1 : 0;
  for (auto offset = first_bit + 1; offset < end; ++offset)
    field = 2 * field + (bit_at(offset) ? 1 : 0);
  return {"BITFIELD",           key, "SET", fmt::format("i{}", end - first_bit), std::to_string(first_bit),
          std::to_string(field)};
}

/// Writes a value with the commands of its type. The key must not exist.
struct value_chunks {
  const std::string& key;
  const command_sink& sink;

  void operator()(const store::byte_string& bytes) const {
    write_string("SET", key, bytes.substr(0, string_chunk_bytes), sink);
    const auto end = std::min(bytes.size(), store::max_string_bytes);
    for (auto offset = string_chunk_bytes; offset < end; offset += string_chunk_bytes)
      write_string("APPEND", key, bytes.substr(offset, std::min(string_chunk_bytes, end - offset)), sink);
    if (bytes.size() > end)
      sink(overhang_command(key, bytes));
  }
  void operator()(const store::list& elements) const {
    chunk_writer out({"RPUSH", key}, sink);
    for (const auto element : elements)
      out.add({element});
    out.flush();
  }
  void operator()(const store::set& members) const {
    chunk_writer out({"SADD", key}, sink);
    members.for_each([&](std::string_view member) { out.add({member}); });
    out.flush();
  }
  void operator()(const store::sorted_set& members) const {
    chunk_writer out({"ZADD", key}, sink);
    members.for_each([&](const store::scored_member& element) {
      out.add({store::format_double(element.score), element.member});
    });
    out.flush();
  }
  void operator()(const store::hash& fields) const {
    chunk_writer out({"HSET", key}, sink);
    fields.for_each([&](const store::hash::entry& entry) { out.add({entry.field, entry.value}); });
    out.flush();
    write_field_expiries(key, fields, sink);
  }

  /// The deleted messages that are still pending are added as placeholders, claimed, and deleted again.
  void operator()(const store::stream& stream) const {
    const auto deleted = deleted_pending_ids(stream);
    // Creates the stream even if it is empty.
    sink({"XGROUP", "CREATE", key, "", "0", "MKSTREAM"});
    sink({"XGROUP", "DESTROY", key, ""});
    write_entries(stream.entries(), deleted);
    for (const auto& group : stream.groups()) {
      const std::string name(group.key.view());
      sink({"XGROUP", "CREATE", key, name, "0"});
      write_consumer_group(key, name, group.value, sink);
    }
    // Unlike XDEL, trimming leaves max-deleted-entry-id at 0-0, to which XSETID cannot reset it.
    if (stream.entries().empty())
      sink({"XTRIM", key, "MAXLEN", "0"});
    else
      sink({"XTRIM", key, "MINID", format_id(stream.first_id())});
    for (const auto id : deleted)
      sink({"XDEL", key, format_id(id)});
    sink({"XSETID", key, format_id(stream.last_id), "ENTRIESADDED", std::to_string(stream.entries_added),
          "MAXDELETEDID", format_id(stream.max_deleted_id)});
  }

 private:
  void write_entries(const store::stream_entries& entries, const std::set<store::stream_id>& deleted) const {
    auto placeholder = deleted.begin();
    for (std::size_t rank = 0; rank < entries.size() || placeholder != deleted.end();) {
      if (placeholder != deleted.end() && (rank == entries.size() || *placeholder < entries.at(rank).id)) {
        sink({"XADD", key, format_id(*placeholder++), "", ""});
        continue;
      }
      auto entry = entries.at(rank++);
      arg_list command{"XADD", key, format_id(entry.id)};
      while (!entry.fields.empty())
        command.emplace_back(entry.fields.next());
      sink(std::move(command));
    }
  }
};

/// Returns nullopt if the value is too large, or has no payload that every target reads.
std::optional<arg_list> restore_command(const key_record& record) {
  if (store::value_bytes(record.value) > max_restored_value_bytes)
    return std::nullopt;
  if (const auto* const stream = record.value.as<store::stream>();
      stream != nullptr && store::rdb::find_unportable_size(*stream))
    return std::nullopt;
  // 0 means that there is no TTL.
  const auto expires_at = record.expires_at_ms ? std::max<std::int64_t>(*record.expires_at_ms, 1) : 0;
  arg_list command{"RESTORE", record.key, std::to_string(expires_at), "", "REPLACE", "ABSTTL"};
  command[3] = store::rdb::encode_payload(record.value);
  return fits_in_request(command) ? std::optional(std::move(command)) : std::nullopt;
}

} // namespace

std::size_t size_of(const arg_list& command) {
  std::size_t bytes = 0;
  for (const auto& arg : command)
    bytes += arg.size();
  return bytes;
}

bool fits_in_request(const arg_list& command) {
  return command.size() <= resp::max_args && size_of(command) <= resp::max_command_bytes;
}

void write_key(const key_record& record, const command_sink& sink) {
  if (auto command = restore_command(record))
    return sink(std::move(*command));
  const command_sink checked = [&](arg_list chunk) {
    if (!fits_in_request(chunk))
      throw std::runtime_error("an element exceeds the command size limit of 16 MB");
    sink(std::move(chunk));
  };
  checked({"DEL", record.key});
  record.value.visit(value_chunks{record.key, checked});
  if (record.expires_at_ms)
    checked({"PEXPIREAT", record.key, std::to_string(*record.expires_at_ms)});
}

void check_storable(const key_record& record) {
  if (record.database >= resp::database_count)
    throw std::runtime_error(fmt::format("Troupe has only the databases 0 to {}", resp::database_count - 1));
  if (record.key.size() + store::value_bytes(record.value) > max_chunk_bytes)
    write_key(record, [](const arg_list&) {});
}

void chunk_writer::add(std::span<const std::string_view> element) {
  std::size_t added = 0;
  for (const auto arg : element)
    added += arg.size();
  if (bytes_ + added > max_chunk_bytes || command_.size() >= max_chunk_args)
    flush();
  command_.insert(command_.end(), element.begin(), element.end());
  bytes_ += added;
}

void chunk_writer::flush() {
  if (command_.size() > prefix_.size())
    sink_(std::exchange(command_, prefix_));
  bytes_ = 0;
}

void write_string(const char* first, const std::string& key, std::string_view bytes,
                  const command_sink& sink) {
  std::size_t offset = 0;
  do {
    sink({offset == 0 ? first : "APPEND", key, std::string(bytes.substr(offset, string_chunk_bytes))});
    offset += string_chunk_bytes;
  } while (offset < bytes.size());
}

} // namespace troupe::admin
