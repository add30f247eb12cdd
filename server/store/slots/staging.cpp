#include "server/store/slots/staging.hpp"

#include "server/store/dispatch/command_error.hpp"
#include "server/store/slots/chunk_format.hpp"
#include "server/store/snapshots/value_format.hpp"

#include <fmt/format.h>

namespace troupe::store {

namespace staging {
namespace {

/// No string inside a value may reach 4 GiB.
constexpr std::size_t max_record_bytes = std::size_t{2} << 30U;

[[noreturn]] void reject(std::string_view reason) {
  throw command_error{fmt::format("ERR invalid chunk: {}", reason)};
}

/// Decodes one record from its pieces.
class record_reader {
 public:
  std::string key;
  std::optional<item> data; ///< empty if the key has gone

  void read(std::string_view piece, bool is_last) {
    in_.feed(piece, is_last);
    has_header_ = has_header_ || in_.try_parse([this] { read_header(); });
    while (has_header_ && members_left_ > 0 && !in_.stopped())
      in_.try_parse([this] { members_left_ -= read_value_members(data->value, in_, members_left_); });
    if (is_last && !in_.is_at_end())
      in_.fail("trailing data");
    if (const auto error = in_.error())
      reject(*error);
  }

 private:
  void read_header() {
    const auto type = in_.text();
    key = in_.text();
    if (type == removed_key_type)
      return;
    auto empty_value = make_value(type);
    if (!empty_value)
      return in_.fail("unknown record type");
    data = item{std::move(*empty_value)};
    if (const auto expires_at = in_.number(static_cast<std::uint64_t>(max_wall_time.ms) - 1); expires_at != 0)
      data->expires_at.ms = static_cast<std::int64_t>(expires_at);
    members_left_ = read_value_header(data->value, in_);
  }

  snapshot_parser in_;
  bool has_header_ = false;
  std::uint64_t members_left_ = 0;
};

/// Converts from the source's log time to this shard's.
struct time_shift {
  std::int64_t difference_ms;
  wall_time now;

  /// Stays within what a snapshot can hold, and leaves "no expiry" as it is.
  wall_time operator()(wall_time time) const {
    if (time == max_wall_time)
      return time;
    std::int64_t sum = 0;
    if (__builtin_add_overflow(time.ms, difference_ms, &sum))
      sum = difference_ms > 0 ? INT64_MAX : INT64_MIN;
    return {std::clamp<std::int64_t>(sum, INT64_MIN / 2, max_wall_time.ms - 1)};
  }
  /// For an event in the past. A chunk that has travelled faster than the first must not move it into the
  /// future.
  wall_time past(wall_time time) const { return std::min((*this)(time), now); }
};

void shift_times(hash& fields, const time_shift& shift) {
  if (!fields.has_expiries())
    return;
  const auto before = fields;
  before.for_each([&](const hash::entry& stored) {
    if (stored.expires_at != max_wall_time)
      fields.set_expiry(stored.field, shift(stored.expires_at));
  });
  fields.erase_expired(shift.now, SIZE_MAX);
}

void shift_times(consumer_group& group, const time_shift& shift) {
  const auto before = group;
  for (const auto& [name, consumer] : before.consumers()) {
    group.touch_consumer(name.view(), shift.past(consumer.seen_time));
    if (consumer.active_time)
      group.set_active_time(name.view(), shift.past(*consumer.active_time));
  }
  for (const auto& [id, delivery] : before.pending())
    group.deliver(id, delivery.consumer, shift.past(delivery.time), delivery.count);
}

void shift_times(item& data, const time_shift& shift) {
  data.expires_at = shift(data.expires_at);
  if (auto* const fields = data.value.as<hash>())
    shift_times(*fields, shift);
  if (auto* const entries = data.value.as<stream>())
    for (const auto groups = entries->groups(); const auto& next : groups)
      entries->update_group(next.key.view(), [&](consumer_group& group) { shift_times(group, shift); });
}

class chunk_stager {
 public:
  chunk_stager(keyspace_data& state, const cluster::incoming_move& move)
      : keys_(state.databases[staging_database]), pieces_(state.databases[open_record_database]),
        slot_(move.slot), shift_{move.clock_difference_ms, state.shared.now} {}

  bool has_open_record() const { return !pieces_.items().empty(); }

  void keep(std::string_view piece) {
    if (pieces_.used_bytes() > max_record_bytes)
      reject("a key is larger than 2 GiB");
    if (!has_open_record())
      pieces_.create_for_write({}, list());
    auto& stored = pieces_.begin_write({});
    auto& kept = existing(stored.value.as<list>());
    kept.insert(kept.size(), piece);
    pieces_.end_write({}, stored);
  }

  void finish_record(std::string_view last_piece) {
    record_reader record;
    if (has_open_record()) {
      for (const auto piece : existing(existing(pieces_.find({})).value.as<list>()))
        record.read(piece, false);
      pieces_.clear();
    }
    record.read(last_piece, true);
    if (const auto slot = cluster::slot_of(record.key); slot != slot_)
      reject(fmt::format("it has a key of slot {}, not {}", slot, slot_));
    if (record.data)
      shift_times(*record.data, shift_);
    if (record.data && record.data->expires_at > shift_.now && !is_empty(record.data->value))
      keys_.put(record.key, std::move(record.data->value), record.data->expires_at);
    else
      keys_.erase(record.key);
  }

 private:
  database& keys_;
  database& pieces_;
  cluster::hash_slot slot_;
  time_shift shift_;
};

} // namespace
} // namespace staging

void stage_chunk(keyspace_data& state, const cluster::incoming_move& move, std::string_view data) {
  staging::chunk_stager stager(state, move);
  snapshot_parser in;
  in.feed(data, true);
  while (in.has_input()) {
    const bool ends_record = in.number(1) == 1;
    const auto piece = in.text();
    if (in.stopped() || piece.empty() || (!ends_record && in.has_input()))
      staging::reject("a piece is malformed");
    if (ends_record)
      stager.finish_record(piece);
    else
      stager.keep(piece);
  }
  if (move.is_complete && stager.has_open_record())
    staging::reject("the copy ends within a key");
}

void clear_staging(keyspace_data& state) {
  state.databases[staging_database].clear();
  state.databases[open_record_database].clear();
}

bool may_be_staged(const cluster::shard_state& shard, std::size_t database, std::string_view key,
                   const item& data) {
  if (!shard.incoming)
    return false;
  if (database == staging_database)
    return cluster::slot_of(key) == shard.incoming->slot;
  return database == open_record_database && key.empty() && data.value.as<list>() &&
         data.expires_at == max_wall_time;
}

} // namespace troupe::store
