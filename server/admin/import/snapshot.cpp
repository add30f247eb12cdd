#include "server/admin/import/snapshot.hpp"

#include "server/admin/import/progress.hpp"
#include "server/admin/import/server_group.hpp"
#include "server/admin/import/stream_info.hpp"
#include "server/store/rdb/codes.hpp"
#include "server/store/rdb/payload.hpp"

#include <fmt/format.h>

#include <unordered_set>

namespace troupe::admin {

namespace {

/// `REDIS0011` or `VALKEY080`
constexpr std::size_t rdb_header_bytes = 9;

/// `redis-cli --rdb -` cannot remove the mark that ends a diskless transfer.
bool is_transfer_mark(std::string_view bytes) {
  constexpr std::size_t mark_bytes = 40;
  return bytes.size() == mark_bytes && bytes.find_first_not_of("0123456789abcdef") == bytes.npos;
}

/// Redis refuses replicas in these states, but answers SCAN with whatever it has, which may be nothing.
void require_all_data(admin_client& server) {
  const auto info = server.execute({"INFO"}).text;
  if (find_info_field(info, "loading") == "1")
    server.fail("it is still loading its data: try again when it has finished");
  if (find_info_field(info, "master_link_status") == "down")
    server.fail(
        "it is a replica that is not in sync with its master, so its data may be old or incomplete. Use "
        "the master. If that is lost, first send REPLICAOF NO ONE to this replica");
}

/// Returns nullopt at the end of the file.
std::optional<store::rdb::file_record> next_storable(store::rdb::file_reader& reader,
                                                     std::vector<omission>& skipped) {
  while (true) {
    try {
      return reader.next();
    } catch (const store::rdb::skipped_key& error) {
      skipped.push_back({describe_key(error.database, error.key), error.what(), error.loses_data});
    }
  }
}

/// Troupe appends the active times of a stream's consumers to a portable payload. A file cannot hold them in
/// that form, so the stream is converted to the next type, which includes them.
std::string convert_portable_stream(std::string_view payload) {
  store::meter unlimited;
  return store::rdb::encode_payload(store::rdb::decode_payload(payload, unlimited),
                                    store::rdb::dialect::redis);
}

/// Assembles a file from DUMP payloads, each of which is a type byte, a value and a footer.
class payload_assembler {
 public:
  payload_assembler(spool_file& file, bool is_from_troupe)
      : file_(file), is_from_troupe_(is_from_troupe), buffer_(rdb_header_bytes, ' ') {}

  bool is_from_troupe() const { return is_from_troupe_; }
  static bool is_payload(const resp_reply& reply) {
    return reply.kind == '$' && reply.text.size() >= footer_bytes;
  }
  void select(std::uint64_t database) {
    buffer_ += select_opcode;
    add_length(database);
  }
  void add_key(std::string_view key, std::optional<std::uint64_t> expires_at_ms, std::string_view payload) {
    std::string converted;
    if (is_from_troupe_ && payload.front() == static_cast<char>(store::rdb::type_code::stream_2))
      payload = converted = convert_portable_stream(payload);
    if (expires_at_ms) {
      buffer_ += expire_opcode;
      for (unsigned shift = 0; shift < 64; shift += 8)
        buffer_ += static_cast<char>(*expires_at_ms >> shift);
    }
    buffer_ += payload.front();
    add_length(key.size());
    buffer_ += key;
    add_body(payload, 1);
  }
  void add_libraries(std::string_view payload) { add_body(payload, 0); }
  void flush() { file_.append(std::exchange(buffer_, {})); }
  void finish() {
    buffer_ += end_opcode;
    buffer_.append(8, '\0'); // no checksum
    flush();
    file_.overwrite(0, version_ >= first_valkey_version ? fmt::format("VALKEY{:03}", version_)
                                                        : fmt::format("REDIS{:04}", version_));
  }

 private:
  static constexpr char expire_opcode = '\xFC', select_opcode = '\xFE', end_opcode = '\xFF';
  static constexpr std::size_t footer_bytes = 10; ///< the version and a checksum
  static constexpr unsigned first_valkey_version = 80;

  void add_length(std::uint64_t length) {
    buffer_ += '\x80'; // 32 bits follow
    for (int shift = 24; shift >= 0; shift -= 8)
      buffer_ += static_cast<char>(length >> shift);
  }
  void add_body(std::string_view payload, std::size_t begin) {
    const auto footer = payload.size() - footer_bytes;
    version_ = std::max<unsigned>(version_, static_cast<unsigned char>(payload[footer]));
    buffer_ += payload.substr(0, footer).substr(std::min(begin, footer));
  }

  spool_file& file_;
  bool is_from_troupe_;
  std::string buffer_;
  unsigned version_ = 9; ///< that of Redis 5
};

/// Uses TIME and PTTL, because PEXPIRETIME needs Redis 7.
void dump_keys(admin_client& server, std::uint64_t database, const arg_list& keys, payload_assembler& out,
               std::vector<omission>& refused) {
  std::vector<arg_list> commands{{"TIME"}};
  for (const char* name : {"PTTL", "DUMP"})
    for (const auto& key : keys)
      commands.push_back({name, key});
  auto replies = server.call_all(commands, net::max_data_reply_bytes);
  const auto now_ms =
      static_cast<std::uint64_t>(replies[0].is_error() ? unix_now_ms() : parse_time_ms(replies[0]));
  for (std::size_t n = 0; n < keys.size(); ++n) {
    const auto& ttl = replies[1 + n];
    auto& payload = replies[1 + keys.size() + n];
    if (payload.is_error() && out.is_from_troupe())
      if (auto stream = read_stream_info(server, keys[n]))
        payload = {'$',
                   store::rdb::encode_payload(store::value(std::move(*stream)), store::rdb::dialect::redis),
                   {}};
    const auto ttl_ms = parse_unsigned(ttl.text);
    if (ttl.is_error() || payload.is_error())
      refused.push_back({describe_key(database, keys[n]), ttl.is_error() ? ttl.text : payload.text});
    else if (out.is_payload(payload)) // or else it is gone
      out.add_key(keys[n], ttl_ms ? std::optional(now_ms + *ttl_ms) : std::nullopt, payload.text);
  }
  out.flush();
}

void dump_database(admin_client& server, std::uint64_t database, payload_assembler& out,
                   std::vector<omission>& refused) {
  server.execute({"SELECT", std::to_string(database)});
  out.select(database);
  std::unordered_set<std::string> seen; // SCAN may return a key twice
  progress scanning;
  std::string cursor = "0";
  do {
    const auto found = server.execute({"SCAN", cursor, "COUNT", "200"}, net::max_data_reply_bytes);
    cursor = found.elements.at(0).text;
    arg_list keys;
    for (const auto& key : found.elements.at(1).elements)
      if (seen.insert(key.text).second)
        keys.push_back(key.text);
    dump_keys(server, database, keys, out, refused);
    scanning.report([&] {
      return fmt::format("Scanning {}: {} keys of database {}", server.address(), seen.size(), database);
    });
  } while (cursor != "0");
}

/// Whether a Troupe holds elements that it may return to their queues. DUMP does not show them.
bool holds_pops(admin_client& server) {
  return parse_unsigned(server.info_field("held_pops")).value_or(0) > 0;
}

} // namespace

snapshot_summary snapshot::read(std::string_view activity,
                                const std::function<void(const key_record&)>& on_key,
                                const std::function<void(const library_record&)>& on_library) const {
  const auto size = file.size();
  std::uint64_t delivered = 0;
  std::string chunk;
  progress reading;
  try {
    store::rdb::file_reader reader([&]() -> std::string_view {
      reading.report([&] {
        return fmt::format("{} {}: {} of {}", activity, name, format_megabytes(delivered),
                           format_megabytes(size));
      });
      chunk = file.read(delivered);
      delivered += chunk.size();
      return chunk;
    });
    auto omissions = refused;
    while (const auto record = next_storable(reader, omissions)) {
      const auto* const key = std::get_if<key_record>(&*record);
      if (key != nullptr && (only_slots.empty() || contains_key(only_slots, key->key)))
        on_key(*key);
      else if (key == nullptr && only_slots.empty())
        on_library(std::get<library_record>(*record));
    }
    if (const auto rest = size - reader.offset(); rest != 0 && !is_transfer_mark(file.read(reader.offset())))
      throw store::rdb::format_error(
          fmt::format("{} bytes follow the end of the snapshot, as in an append-only file: {}", rest,
                      append_only_advice));
    auto fields = reader.aux_fields();
    if (fields["aof-base"] == "1")
      throw store::rdb::format_error(
          fmt::format("this is the base file of an append-only directory, and lacks the later writes: {}",
                      append_only_advice));
    if (fields.contains("keydb-subexpire-key"))
      omissions.push_back(
          {"the TTL of each member", "KeyDB's EXPIREMEMBER is not supported, so those members never expire"});
    return {std::strtoull(fields["repl-stream-db"].c_str(), nullptr, 10), reader.skipped_modules(),
            std::move(omissions), fields.contains("slot-info")};
  } catch (const store::rdb::format_error& error) {
    throw std::runtime_error(fmt::format("{}: {}", name, error.what()));
  }
}

bool snapshot::has_stream_counters() const { return !file.read(0).starts_with("REDIS000"); }

std::optional<std::chrono::seconds> snapshot::creation_time() const {
  const auto beginning = file.read(0);
  std::string_view unread = beginning;
  store::rdb::file_reader reader([&unread] { return std::exchange(unread, {}); });
  try {
    reader.next();
  } catch (const std::runtime_error&) { // NOLINT(bugprone-empty-catch): the fields precede the first key
  }
  auto fields = reader.aux_fields();
  const auto seconds = parse_unsigned(fields["ctime"]);
  if (!seconds || *seconds > UINT32_MAX)
    return std::nullopt;
  return std::chrono::seconds(static_cast<std::int64_t>(*seconds));
}

dataset take_dataset(const endpoint& server, snapshot_method take) {
  dataset result{server.address};
  while_settled(server, [&](const server_group& group) {
    result.parts.clear();
    for (const auto& owner : group.owners)
      result.parts.push_back(take(owner.node));
  });
  return result;
}

snapshot scan_snapshot(const endpoint& server) {
  admin_client source(server);
  require_all_data(source);
  snapshot result{server.address};
  payload_assembler out(result.file, !source.info_field("raft_cluster").empty());
  if (const auto libraries = source.call({"FUNCTION", "DUMP"}, net::max_data_reply_bytes);
      out.is_payload(libraries))
    out.add_libraries(libraries.text);
  else if (!libraries.text.starts_with("ERR unknown command"))
    result.refused.push_back({"every function library", libraries.text});
  const bool held_pops = holds_pops(source);
  for (const auto database : source.databases())
    dump_database(source, database, out, result.refused);
  if (held_pops || holds_pops(source))
    result.refused.push_back({"every element that redeliver-pops holds",
                              "a scan cannot read it. Repeat when held_pops in INFO memory is 0"});
  require_all_data(source); // a replica may have begun a full synchronization meanwhile
  out.finish();
  return result;
}

} // namespace troupe::admin
