#pragma once
// A key with its item, in one allocation.
//
// A record has the smallest of three layouts. Sizes are in bytes, and `expiry` is only there with a TTL.
//
//                                     pointer
//                                        v
//   a short string                       | header 14 | expiry 8 | key | string |
//   any other value           | value 25 | header 14 | expiry 8 | key |
//   a long key       | key 16 | value 25 | header 14 | expiry 8 |
//
// The `value` and the `compact_string` of a long key own further allocations. The header begins in the
// padding of the value, so nothing from there on is aligned.

#include "server/store/databases/item.hpp"

namespace troupe::store {

/// Copies share the record until one of them changes it. Any change can move it. Not thread-safe.
class item_record {
  enum class layout : unsigned { with_string, with_value, with_long_key };

  struct [[gnu::packed]] header {
    const char* expiry_bytes() const { return reinterpret_cast<const char*>(this) + sizeof(header); }
    const char* key_bytes() const { return expiry_bytes() + (has_expiry ? sizeof(wall_time) : 0); }

    std::uint64_t version;
    std::uint8_t key_size;    ///< 0 for a long key
    std::uint8_t string_size; ///< 0 unless the string is in the record
    layout kind : 2;
    unsigned has_expiry : 1;
    unsigned ref_count : 29;
  };

 public:
  /// Refers to a record without keeping it alive. Valid until the record changes or ends.
  class address {
   public:
    [[gnu::always_inline]] std::string_view key() const {
      return header_->kind == layout::with_long_key
                 ? long_key_of(header_).view()
                 : std::string_view(header_->key_bytes(), header_->key_size);
    }
    /// Shares the bytes of a long key.
    compact_string copy_key() const {
      return header_->kind == layout::with_long_key ? long_key_of(header_) : compact_string(key());
    }
    bool operator==(const address&) const = default;

   private:
    friend item_record;
    explicit address(header* start) : header_(start) {}

    header* header_;
  };

  /// @param replaced  a record of the same key, with which this one shares a long key; or null
  item_record(std::string_view key, item data, const item_record* replaced = nullptr);
  item_record(std::string_view key, std::string_view string, wall_time expires_at, std::uint64_t version,
              const item_record* replaced = nullptr);
  item_record(const item_record& other) noexcept : header_(other.header_) { ++header_->ref_count; }
  item_record(item_record&& other) noexcept : header_(std::exchange(other.header_, nullptr)) {}
  item_record& operator=(item_record other) noexcept {
    std::swap(header_, other.header_);
    return *this;
  }
  ~item_record() {
    // NOLINTNEXTLINE(*-narrowing-conversions, *.NewDelete): neither check understands a count in a bit field
    if (header_ && --header_->ref_count == 0)
      destroy();
  }

  address where() const { return address(header_); }
  std::string_view key() const { return where().key(); }
  [[gnu::always_inline]] item_view operator*() const {
    auto expires_at = max_wall_time;
    if (header_->has_expiry)
      std::memcpy(&expires_at.ms, header_->expiry_bytes(), sizeof(wall_time));
    return {has_string()
                ? value_view(std::string_view(header_->key_bytes() + header_->key_size, header_->string_size))
                : value_view(value_of(header_)),
            expires_at, header_->version};
  }
  item_view operator->() const { return **this; }
  bool is_shared() const { return header_->ref_count > 1; }
  /// Whether its value is a string inside the record.
  bool has_string() const { return header_->kind == layout::with_string; }
  /// The record and a long key, without what `value_bytes` counts outside it. It depends only on the sizes,
  /// so it is equal on all nodes.
  std::size_t heap_bytes() const;
  /// Loads the record into the CPU's cache, without waiting for it.
  void prefetch() const;

  /// Reuses the memory of the old string if it can. With the same size and expiry time, the record stays
  /// where it is. Precondition: the value is a string, and the record is not shared.
  void overwrite(std::string_view string, wall_time expires_at, std::uint64_t version);
  /// The value, if it can be modified without moving the record. Otherwise null.
  value* exclusive_value() { return has_string() || is_shared() ? nullptr : &value_of(header_); }
  /// Returns the value for modification, which `close` ends.
  value& open();
  /// Restores the smallest layout.
  void close(wall_time expires_at, std::uint64_t version);
  /// Moves the value out, or copies it if the record is shared. The record is then only good for destruction.
  value take_value();

 private:
  struct value_block;
  struct shape;

  item_record(const shape& sizes, std::string_view key, const item_record* replaced);
  static value& value_of(header* start);
  static compact_string& long_key_of(header* start);
  bool has_room_for(std::size_t string_size) const;
  void change_shape(const shape& sizes);
  void write_string(std::string_view string);
  void write_stamps(wall_time expires_at, std::uint64_t version);
  shape current_shape() const;
  void destroy();

  header* header_;
};

/// The sort key of a record: by hash, and then by bytes. It reads the record only if two hashes are equal.
struct hashed_record {
  explicit operator hashed_key() const { return {hash, record.copy_key()}; }

  friend auto operator<=>(const hashed_record& a, const hashed_key_view& b) {
    return a.hash != b.hash ? a.hash <=> b.hash : a.record.key() <=> b.bytes;
  }
  friend auto operator<=>(const hashed_record& a, const hashed_key& b) {
    return a.hash != b.hash ? a.hash <=> b.hash : a.record.key() <=> b.view();
  }
  friend auto operator<=>(const hashed_record& a, const hashed_record& b) {
    return a.hash != b.hash || a.record == b.record ? a.hash <=> b.hash : a.record.key() <=> b.record.key();
  }

  std::uint64_t hash;
  item_record::address record;
};

} // namespace troupe::store
