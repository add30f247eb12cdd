#include "server/store/databases/item_record.hpp"

namespace troupe::store {

struct item_record::value_block {
  [[no_unique_address]] value content;
  header head;
};

/// The sizes that decide a record's layout.
struct item_record::shape {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Winvalid-offsetof" // GCC and Clang support it without virtual bases
  static constexpr std::size_t value_offset = offsetof(value_block, head);
#pragma GCC diagnostic pop
  /// That offset with libstdc++. A constant keeps the accounting equal with other standard libraries.
  static constexpr std::size_t value_bytes = 25;
  static_assert(sizeof(header) == 14 && value_offset >= value_bytes);

  static shape for_value(std::size_t key_size, bool has_expiry) {
    const shape inside{layout::with_value, has_expiry, key_size};
    const shape apart{layout::with_long_key, has_expiry, key_size};
    return key_size <= UINT8_MAX && inside.heap_bytes() <= apart.heap_bytes() ? inside : apart;
  }
  /// Beyond 128 bytes, size classes are so far apart that two allocations can be smaller than one.
  static shape for_string(std::size_t key_size, std::size_t string_size, bool has_expiry) {
    constexpr std::size_t max_fine_bytes = 128;
    const shape inside{layout::with_string, has_expiry, key_size, string_size};
    if (inside.record_bytes() <= max_fine_bytes)
      return inside;
    const auto apart = for_value(key_size, has_expiry);
    return std::max(key_size, string_size) <= UINT8_MAX &&
                   inside.heap_bytes() <= apart.heap_bytes() + byte_string::heap_bytes_for(string_size)
               ? inside
               : apart;
  }
  static shape smallest(std::size_t key_size, value_view content, wall_time expires_at) {
    const auto string = content.as<byte_string>();
    return string ? for_string(key_size, string->size(), expires_at != max_wall_time)
                  : for_value(key_size, expires_at != max_wall_time);
  }

  std::size_t bytes_before_header(std::size_t value_size) const {
    return kind == layout::with_string  ? 0
           : kind == layout::with_value ? value_size
                                        : value_size + sizeof(compact_string);
  }
  std::size_t key_bytes_inside() const { return kind == layout::with_long_key ? 0 : key_size; }
  std::size_t record_bytes(std::size_t value_size = value_bytes) const {
    return allocation_size(bytes_before_header(value_size) + sizeof(header) +
                           (has_expiry ? sizeof(wall_time) : 0) + key_bytes_inside() + string_size);
  }
  std::size_t heap_bytes() const {
    return record_bytes() + (kind == layout::with_long_key ? compact_string::heap_bytes_for(key_size) : 0);
  }

  layout kind;
  bool has_expiry;
  std::size_t key_size;
  std::size_t string_size = 0;
};

value& item_record::value_of(header* start) {
  return std::launder(reinterpret_cast<value_block*>(reinterpret_cast<char*>(start) - shape::value_offset))
      ->content;
}

compact_string& item_record::long_key_of(header* start) {
  return *std::launder(reinterpret_cast<compact_string*>(reinterpret_cast<char*>(start) -
                                                         shape::value_offset - sizeof(compact_string)));
}

/// Leaves the value and the stamps to the caller.
item_record::item_record(const shape& sizes, std::string_view key, const item_record* replaced) {
  auto* next = static_cast<char*>(::operator new(sizes.record_bytes(shape::value_offset)));
  if (sizes.kind == layout::with_long_key)
    new (std::exchange(next, next + sizeof(compact_string)))
        compact_string(replaced ? replaced->where().copy_key() : compact_string(key));
  header_ = sizes.kind == layout::with_string ? new (next) header : &(new (next) value_block)->head;
  *header_ = header{
      0, static_cast<std::uint8_t>(sizes.key_bytes_inside()), 0, sizes.kind, sizes.has_expiry ? 1U : 0U, 1};
  key.copy(const_cast<char*>(header_->key_bytes()), header_->key_size);
}

item_record::item_record(std::string_view key, item data, const item_record* replaced)
    : item_record(shape::smallest(key.size(), data.value, data.expires_at), key, replaced) {
  if (has_string())
    write_string(data.value.as<byte_string>()->first_page());
  else
    value_of(header_) = std::move(data.value);
  write_stamps(data.expires_at, data.version);
}

item_record::item_record(std::string_view key, std::string_view string, wall_time expires_at,
                         std::uint64_t version, const item_record* replaced)
    : item_record(shape::for_string(key.size(), string.size(), expires_at != max_wall_time), key, replaced) {
  if (has_string())
    write_string(string);
  else
    value_of(header_).as<byte_string>()->assign(string);
  write_stamps(expires_at, version);
}

void item_record::destroy() {
  const auto sizes = current_shape();
  if (sizes.kind == layout::with_long_key)
    std::destroy_at(&long_key_of(header_));
  if (sizes.kind != layout::with_string)
    std::destroy_at(&value_of(header_));
  ::operator delete(reinterpret_cast<char*>(header_) - sizes.bytes_before_header(shape::value_offset));
}

item_record::shape item_record::current_shape() const {
  return {header_->kind, header_->has_expiry != 0, key().size(), header_->string_size};
}

std::size_t item_record::heap_bytes() const { return current_shape().heap_bytes(); }

/// The layout is not known without waiting. But only a header that begins its record is aligned.
void item_record::prefetch() const {
  constexpr std::size_t usual_bytes = 96;
  const bool has_value = reinterpret_cast<std::uintptr_t>(header_) % alignof(value) != 0;
  store::prefetch(reinterpret_cast<const char*>(header_) - (has_value ? shape::value_offset : 0),
                  usual_bytes);
}

void item_record::write_string(std::string_view string) {
  header_->string_size = static_cast<std::uint8_t>(string.size());
  string.copy(const_cast<char*>(header_->key_bytes()) + header_->key_size, string.size());
}

void item_record::write_stamps(wall_time expires_at, std::uint64_t version) {
  header_->version = version;
  if (header_->has_expiry)
    std::memcpy(const_cast<char*>(header_->expiry_bytes()), &expires_at.ms, sizeof(wall_time));
}

bool item_record::has_room_for(std::size_t string_size) const {
  const auto sizes = shape::for_string(header_->key_size, string_size, header_->has_expiry != 0);
  return sizes.kind == layout::with_string && sizes.record_bytes() == current_shape().record_bytes();
}

void item_record::overwrite(std::string_view string, wall_time expires_at, std::uint64_t version) {
  expects(!is_shared());
  const bool keeps_expiry_field = (header_->has_expiry != 0) == (expires_at != max_wall_time);
  if (!has_string()) {
    auto& buffer = existing(value_of(header_).as<byte_string>());
    const bool keeps_layout = keeps_expiry_field && buffer.size() == string.size();
    buffer.assign(string);
    keeps_layout ? write_stamps(expires_at, version) : close(expires_at, version);
  } else if (keeps_expiry_field && (string.size() == header_->string_size || has_room_for(string.size()))) {
    write_string(string);
    write_stamps(expires_at, version);
  } else {
    *this = item_record(key(), string, expires_at, version);
  }
}

void item_record::change_shape(const shape& sizes) {
  const auto old = **this;
  item_record changed(sizes, key(), this);
  if (changed.has_string())
    changed.write_string(old.value.as<byte_string>().value().first_page());
  else
    value_of(changed.header_) = take_value();
  changed.write_stamps(old.expires_at, old.version);
  *this = std::move(changed);
}

value& item_record::open() {
  if (!exclusive_value())
    change_shape(shape::for_value(key().size(), header_->has_expiry != 0));
  return value_of(header_);
}

void item_record::close(wall_time expires_at, std::uint64_t version) {
  const auto sizes = shape::smallest(key().size(), (**this).value, expires_at);
  if (is_shared() || sizes.kind != header_->kind || sizes.has_expiry != (header_->has_expiry != 0))
    change_shape(sizes);
  write_stamps(expires_at, version);
}

value item_record::take_value() {
  return has_string() || is_shared() ? (**this).value.copy() : std::move(value_of(header_));
}

} // namespace troupe::store
