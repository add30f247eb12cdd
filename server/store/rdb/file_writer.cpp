#include "server/store/rdb/file_writer.hpp"

#include "server/store/execution/command_context.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/rdb/bytes.hpp"

#include <fmt/format.h>

namespace troupe::store::rdb {

file_writer::file_writer(const keyspace_data& state, dialect target, file_contents contents,
                         std::unique_ptr<keyspace_view> keys)
    : options_{target, state.shared.offset, state.shared.now}, keys_(std::move(keys)),
      libraries_(state.libraries.all()), phase_(target == dialect::portable ? phase::check : phase::header) {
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
  if (phase_ == phase::check)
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
  const auto* const entry = keys_->next(keyspace_view::pass::preliminary);
  if (!entry) {
    keys_->rewind();
    phase_ = phase::header;
  } else if (has_field_ttls(entry->value->value, options_.now) && deadline(*entry->value) > options_.now) {
    throw format_error(
        fmt::format("key {} in database {} has TTLs on hash fields, which RDB 10 cannot express; "
                    "use CONFIG SET rdb-dialect redis (7.4 or later) or valkey (9 or later)",
                    quote_key(entry->value.key()), keys_->database_index()));
  }
}

void file_writer::write_header(std::string& out) {
  const auto version = version_of(options_.target);
  out += options_.target == dialect::valkey ? fmt::format("VALKEY{:03}", version)
                                            : fmt::format("REDIS{:04}", version);
  put_code(out, opcode::aux);
  put_string(out, "ctime");
  put_string(out, std::to_string(options_.offset.to_unix(options_.now) / 1000));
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
