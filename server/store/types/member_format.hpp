#pragma once
// The parts of a value in snapshots and in the chunks of a slot, with their ranges. The loader and the
// verifier both parse them here. server/docs/internals/formats.md lists the commands that reach each
// limit.

#include "protocol/snapshot_format.hpp"
#include "protocol/types.hpp"
#include "server/store/types/stream_id.hpp"

#include <bit>
#include <cmath>
#include <optional>

namespace troupe::store {

inline constexpr const char* member_out_of_order = "member out of order";
inline constexpr const char* member_does_not_fit = "member does not fit the encoding";

/// The encoding of a hash in which each field is followed by its expiry time.
inline constexpr std::string_view expiring_table_encoding = "hashtable-ttl";

/// The latest log time or expiry time. The next value, `max_wall_time`, means "no expiry".
inline constexpr wall_time max_stored_time{max_wall_time.ms - 1};
/// The earliest time in a consumer group. XCLAIM can set one before log time 0.
inline constexpr wall_time min_stored_time{INT64_MIN / 2};

inline void write_expiry(std::string& out, wall_time time) {
  write_number(out, time == max_wall_time ? 0 : static_cast<std::uint64_t>(time.ms));
}

inline wall_time read_expiry(snapshot_parser& in) {
  const auto ms = in.number(max_stored_time.ms);
  return ms == 0 ? max_wall_time : wall_time{static_cast<std::int64_t>(ms)};
}

inline double read_score(snapshot_parser& in) {
  const auto score = std::bit_cast<double>(std::byteswap(in.number()));
  if (std::isnan(score) || (score == 0 && std::signbit(score)))
    in.fail("invalid score");
  return score;
}

namespace stream_format {

inline constexpr const char* out_of_order = "stream record out of order";

/// The tag that starts each record of a stream.
enum class record_kind : std::uint64_t { entry, group, consumer, delivery };

inline record_kind read_kind(snapshot_parser& in) {
  return record_kind{
      in.number(static_cast<std::uint64_t>(record_kind::delivery), "unknown stream record type")};
}

inline stream_id read_id(snapshot_parser& in) { return {in.number(), in.number()}; }

/// Reads a time in two's complement.
inline wall_time read_time(snapshot_parser& in) {
  const wall_time time{static_cast<std::int64_t>(in.number())};
  if (time < min_stored_time)
    in.fail("timestamp out of range");
  return time;
}

/// Passes each field and each value of an entry to `callback`.
template <class F>
void read_fields(snapshot_parser& in, F callback) {
  const auto count = in.number();
  for (std::uint64_t n = 0; n < count && !in.stopped(); ++n)
    callback(in.text());
  if (count % 2 != 0)
    in.fail("stream field without a value");
}

struct group_record {
  std::string_view name;
  stream_id last_id;
  std::optional<std::int64_t> entries_read{};
};

inline group_record read_group(snapshot_parser& in) {
  group_record group{in.text(), read_id(in)};
  if (const auto read = in.number(std::uint64_t{INT64_MAX} + 1); read > 0)
    group.entries_read = static_cast<std::int64_t>(read - 1);
  return group;
}

struct consumer_record {
  std::string_view name;
  wall_time seen_time;
  std::optional<wall_time> active_time;
};

inline consumer_record read_consumer(snapshot_parser& in) {
  return {in.text(), read_time(in), in.number(1) == 1 ? std::optional(read_time(in)) : std::nullopt};
}

struct delivery_record {
  stream_id id;
  std::uint64_t consumer_rank = 0;
  wall_time time;
  std::int64_t count = 0;
};

inline delivery_record read_delivery(snapshot_parser& in) {
  return {read_id(in), in.number(), read_time(in), static_cast<std::int64_t>(in.number(INT64_MAX))};
}

} // namespace stream_format

} // namespace troupe::store
