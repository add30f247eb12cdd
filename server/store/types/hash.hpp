#pragma once
// The Redis hash type. See collections.hpp for the interface that all collections share.

#include "protocol/snapshot_format.hpp"
#include "server/store/types/boxed.hpp"
#include "server/store/types/field_expiries.hpp"
#include "server/store/types/listpack.hpp"
#include "server/store/types/member_map.hpp"
#include "server/store/types/time_converter.hpp"

#include <variant>
#include <vector>

namespace troupe::store {

/// Maps fields to values. A packed hash iterates in insertion order. Views are valid until the next change.
///
/// A field may have an expiry time, in log time. An expired field stays stored until the database reclaims
/// it. Only the functions that take `now` hide it, so replies must use those.
class hash {
  using table = member_map<compact_string>;

 public:
  static constexpr std::string_view type_name = "hash";
  /// The defaults of `hash-max-listpack-entries` and `hash-max-listpack-value` in Redis 7.0.
  static constexpr std::size_t max_listpack_entries = 512;
  static constexpr std::size_t max_listpack_value = 64;

  struct entry {
    std::string_view field;
    std::string_view value;
    wall_time expires_at = max_wall_time;
  };

  // ---- The fields that have not expired

  std::size_t live_size(wall_time now) const {
    return size() - (has_expiries() ? count_expired(expiries()->by_time(), now) : 0);
  }
  std::optional<std::string_view> find(std::string_view field, wall_time now) const;
  bool contains(std::string_view field, wall_time now) const { return find(field, now).has_value(); }
  template <class F>
  void for_each_live(wall_time now, F callback) const {
    for_each([&](const entry& stored) {
      if (stored.expires_at > now)
        callback(stored);
    });
  }
  /// The earliest expiry time after `now`, or `max_wall_time`.
  wall_time next_expiry(wall_time now) const {
    return has_expiries() ? first_expiry_after(expiries()->by_time(), now) : max_wall_time;
  }

  // ---- All stored fields

  std::size_t size() const { return unpacked() ? unpacked()->fields->size() : packed().size() / stride; }
  /// Precondition: rank < size().
  entry at(std::size_t rank) const;
  template <class F>
  void for_each(F callback) const {
    if (const auto* const index = scan_index())
      for (const auto& stored : *index)
        callback(entry_of(stored));
    else
      for (std::size_t rank = 0; rank < size(); ++rank)
        callback(at(rank));
  }
  bool has_expiries() const { return expiries() != nullptr; }
  /// `max_wall_time` if the field has no TTL or is not stored.
  wall_time expires_at(std::string_view field) const {
    return has_expiries() ? expiries()->find(hashed_key_view(field)) : max_wall_time;
  }
  /// When the first field expires, which may be in the past; or `max_wall_time`.
  wall_time first_expiry() const { return next_expiry(wall_time{INT64_MIN}); }
  /// When the hash becomes empty; `max_wall_time` if some field has no TTL.
  wall_time last_expiry() const;
  /// In ascending order.
  std::vector<std::size_t> expired_ranks(wall_time now) const;

  /// Inserts or overwrites a field and its TTL. Returns false if it was stored already.
  bool put(std::string_view field, std::string_view value, wall_time expiry = max_wall_time);
  /// Like `put`, but a field that has not expired keeps its TTL.
  void put_keeping_ttl(std::string_view field, std::string_view value, wall_time now) {
    const auto old = expires_at(field);
    put(field, value, old > now ? old : max_wall_time);
  }
  /// `max_wall_time` removes the TTL. A TTL ends the packed encoding. Precondition: the field is stored.
  void set_expiry(std::string_view field, wall_time expiry);
  /// Returns whether the field was stored.
  bool erase(std::string_view field);
  /// Erases up to `max_fields` expired fields, the earliest first. Returns their number.
  std::size_t erase_expired(wall_time now, std::size_t max_fields);

  const table::member_tree* scan_index() const {
    return unpacked() ? &unpacked()->fields->entries() : nullptr;
  }
  entry entry_of(const table::member_tree::entry& stored) const {
    return {stored.key.view(), stored.value.view(),
            has_expiries() ? expiries()->find(stored.key) : max_wall_time};
  }
  listpack* packed_elements() { return std::get_if<listpack>(&storage_); }
  std::size_t bytes() const;
  std::size_t free_step();
  std::string_view encoding() const { return unpacked() ? "hashtable" : "listpack"; }
  void write_header(std::string& out) const;
  void write(std::size_t index, std::string& out, const time_converter& convert = {}) const;
  void read_header(snapshot_parser& in);
  void read(snapshot_parser& in);
  /// What `read` does if the header has announced expiry times.
  void read_with_expiry(snapshot_parser& in, const time_converter& convert = {});

 private:
  static constexpr std::size_t stride = 2; ///< listpack elements per field: its name, then its value
  static_assert((max_listpack_entries * stride - 1) * max_listpack_value <= listpack::max_offset);

  /// As large as a listpack, so that the option of TTLs costs no memory.
  struct trees {
    boxed<table> fields;
    boxed<field_expiries> expiries; ///< empty if no field has a TTL
  };

  const trees* unpacked() const { return std::get_if<trees>(&storage_); }
  /// Precondition: the hash is packed.
  const listpack& packed() const { return std::get<listpack>(storage_); }
  const field_expiries* expiries() const {
    return unpacked() && unpacked()->expiries ? &*unpacked()->expiries : nullptr;
  }
  /// Converts the hash if it is packed.
  trees& unpack();

  std::variant<listpack, trees> storage_;
};

} // namespace troupe::store
