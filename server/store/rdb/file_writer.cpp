#include "server/store/rdb/file_writer.hpp"

#include "server/store/execution/command_context.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/rdb/bytes.hpp"
#include "server/store/rdb/unportable.hpp"

#include <fmt/format.h>

namespace troupe::store::rdb {

namespace {

bool stores_all_slots(const cluster::shard_state& shard) {
  std::size_t count = 0;
  for (const auto& range : shard.stored_slots())
    count += range.size();
  return count == cluster::slot_count;
}

void put_aux_field(std::string& out, std::string_view name, std::string_view text) {
  put_code(out, opcode::aux);
  put_string(out, name);
  put_string(out, text);
}

} // namespace

file_writer::file_writer(const keyspace_data& state, dialect target, file_contents contents,
                         std::unique_ptr<keyspace_view> keys, file_audience audience)
    : options_{target, state.shared.offset, state.shared.now}, keys_(std::move(keys)),
      libraries_(state.libraries.all()), audience_(audience),
      lacks_slots_(contents == file_contents::all && state.shard && !stores_all_slots(*state.shard)),
      phase_(target == dialect::portable || audience == file_audience::any_server ? phase::check
                                                                                  : phase::header) {
  if (contents != file_contents::all)
    keys_ = std::make_unique<keyspace_view>(std::span<const database>());
  else if (!keys_)
    keys_ = std::make_unique<keyspace_view>(state.client_databases());
}

bool file_writer::write_chunk(std::string& out, std::size_t bytes) {
  constexpr std::size_t max_steps = 8'192; // some steps produce no output
  const auto begin = out.size();
  for (std::size_t n = 0; n < max_steps && out.size() - begin < bytes && phase_ != phase::end; ++n)
    write_next(out);
  crc_ = crc64(crc_, std::string_view(out).substr(begin));
  if (phase_ != phase::end)
    return false;
  put_little_endian(out, crc_, checksum_bytes);
  return true;
}

void file_writer::write_next(std::string& out) {
  if (unchecked_entries_ > 0)
    check_stream_entry();
  else if (phase_ == phase::check)
    check_item();
  else if (phase_ == phase::header)
    write_header(out);
  else if (phase_ == phase::libraries)
    write_library(out);
  else if (!value_)
    begin_item(out);
  else if (value_->write_next(out))
    value_.reset();
}

/// Once the transfer has begun, the protocol has no way to report an error.
void file_writer::check_item() {
  checked_item_ = keys_->next(keyspace_view::pass::preliminary);
  if (!checked_item_) {
    keys_->rewind();
    phase_ = phase::header;
    return;
  }
  const auto stored = *checked_item_->value;
  if (deadline(stored) <= options_.now)
    return;
  if (options_.target == dialect::portable && has_field_ttls(stored.value, options_.now))
    refuse_checked_key("has TTLs on hash fields, which RDB 10 cannot express; "
                       "use CONFIG SET rdb-dialect redis (7.4 or later) or valkey (9 or later)");
  if (const auto* const source = stored.value.as<stream>(); source && audience_ == file_audience::any_server)
    unchecked_entries_ = source->entries().size();
}

void file_writer::check_stream_entry() {
  const auto stored = *checked_item_->value;
  if (const auto size =
          find_unportable_size(stored.value.as<stream>()->entries().at(--unchecked_entries_).fields))
    refuse_checked_key(unportable_size_error(*size));
}

void file_writer::refuse_checked_key(std::string_view reason) const {
  throw format_error(fmt::format("key {} in database {} {}", quote_key(checked_item_->value.key()),
                                 keys_->database_index(), reason));
}

void file_writer::write_header(std::string& out) {
  const auto version = version_of(options_.target);
  out += options_.target == dialect::valkey ? fmt::format("VALKEY{:03}", version)
                                            : fmt::format("REDIS{:04}", version);
  put_aux_field(out, "ctime", std::to_string(options_.offset.to_unix(options_.now) / 1000));
  // This field marks the file of one shard, as in Valkey, which requires a slot and two hints for its tables.
  if (lacks_slots_)
    put_aux_field(out, "slot-info", "0,0,0");
  phase_ = phase::libraries;
}

void file_writer::write_library(std::string& out) {
  if (next_library_ == libraries_.size()) {
    phase_ = phase::keys;
    return;
  }
  put_code(out, opcode::library);
  put_string(out, libraries_.at(next_library_++).value.code.view());
}

void file_writer::begin_item(std::string& out) {
  const auto* const entry = keys_->next();
  if (!entry) {
    phase_ = phase::end;
    return put_code(out, opcode::end);
  }
  const auto stored = *entry->value;
  if (deadline(stored) <= options_.now)
    return;
  if (const auto index = keys_->database_index(); std::exchange(selected_, index) != index) {
    put_code(out, opcode::select_db);
    put_length(out, index);
    put_code(out, opcode::resize_db); // hints: the number of keys, and of those with a TTL
    put_length(out, keys_->database_size());
    put_length(out, 0);
  }
  if (stored.expires_at != max_wall_time) {
    put_code(out, opcode::expire_ms);
    put_little_endian(out, static_cast<std::uint64_t>(options_.offset.to_unix(stored.expires_at)), 8);
  }
  put_code(out, type_of(stored.value, options_));
  put_string(out, entry->value.key());
  value_ = make_writer(stored.value, options_);
}

} // namespace troupe::store::rdb
