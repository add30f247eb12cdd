#include "server/store/rdb/value_reader.hpp"

#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <bit>
#include <cmath>

namespace troupe::store::rdb {

namespace {

class collection_reader {
 public:
  collection_reader(input& in, unix_offset offset) : in_(in), offset_(offset) {}

  /// A count, and then the elements as strings.
  template <class Collection>
  Collection plain() {
    Collection result;
    for (auto count = in_.length(); count > 0; --count)
      add(result, in_.string());
    return result;
  }

  template <class Collection>
  Collection packed(packing kind) {
    Collection result;
    add_packed(result, kind);
    return result;
  }

  list quicklist(packing kind) {
    constexpr std::uint64_t plain_node = 1, packed_node = 2;
    list result;
    for (auto nodes = in_.length(); nodes > 0; --nodes) {
      const auto container = kind == packing::listpack ? in_.length() : packed_node;
      expect(container == plain_node || container == packed_node, "unknown kind of list node");
      container == plain_node ? add(result, in_.string()) : add_packed(result, kind);
    }
    return result;
  }

  sorted_set plain_sorted_set(type_code type) {
    sorted_set result;
    for (auto count = in_.length(); count > 0; --count) {
      const auto member = in_.string();
      add(result, member, type == type_code::zset ? std::bit_cast<double>(in_.int64()) : text_score());
    }
    return result;
  }

  /// @param has_expiries  each value is followed by a time, or by -1, as in Valkey
  hash plain_hash(bool has_expiries) {
    hash result;
    for (auto count = in_.length(); count > 0; --count) {
      const auto field = in_.string();
      const auto text = in_.string();
      const auto unix_ms = has_expiries ? in_.int64() : -1;
      expect(unix_ms >= -1, "invalid expiry time of a hash field");
      add(result, field, text, unix_ms < 0 ? max_wall_time : offset_.to_log(unix_ms));
    }
    return result;
  }

  /// Each field is preceded by 0, or by its expiry time, counted so that `base_ms` is 1.
  hash redis_hash(std::uint64_t base_ms) {
    hash result;
    for (auto count = in_.length(); count > 0; --count) {
      const auto relative = in_.length();
      expect(relative == 0 || std::max(relative - 1, base_ms) <= max_redis_expiry_ms,
             "invalid expiry time of a hash field");
      const auto field = in_.string();
      add(result, field, in_.string(), redis_expiry(relative == 0 ? 0 : base_ms + relative - 1));
    }
    return result;
  }

  /// Triples of field, value and expiry time.
  hash redis_packed_hash() {
    hash result;
    const auto bytes = in_.string();
    for (packed_reader elements(packing::listpack, bytes); elements.has_next();) {
      const auto field = elements.next();
      const auto text = elements.next();
      add(result, field.view(), text.view(),
          redis_expiry(static_cast<std::uint64_t>(elements.next_integer())));
    }
    return result;
  }

 private:
  template <class Collection>
  void add_packed(Collection& target, packing kind) {
    const auto bytes = in_.string();
    for (packed_reader elements(kind, bytes); elements.has_next();) {
      const auto first = elements.next();
      if constexpr (std::is_same_v<Collection, hash>)
        add(target, first.view(), elements.next().view(), max_wall_time);
      else if constexpr (std::is_same_v<Collection, sorted_set>)
        add(target, first.view(), parse_double(elements.next().view()).value_or(NAN));
      else
        add(target, first.view());
    }
  }

  void add(list& target, std::string_view element) {
    in_.poll();
    target.insert(target.size(), element);
    in_.check_value_size(target.bytes());
  }
  void add(set& target, std::string_view member) {
    in_.poll();
    expect(target.put(member), "duplicate set member");
    in_.check_value_size(target.bytes());
  }
  void add(sorted_set& target, std::string_view member, double score) {
    expect(!std::isnan(score), "a score is not a number");
    in_.poll();
    expect(target.put(member, score), "duplicate sorted set member");
    in_.check_value_size(target.bytes());
  }
  void add(hash& target, std::string_view field, std::string_view text, wall_time expires_at) {
    in_.poll();
    expect(target.put(field, text, expires_at), "duplicate hash field");
    in_.check_value_size(target.bytes());
  }

  double text_score() {
    constexpr std::uint8_t not_a_number = 253, infinity = 254;
    const auto size = in_.byte();
    if (size < not_a_number)
      return parse_double(in_.bytes(size)).value_or(NAN);
    return size == not_a_number ? NAN : size == infinity ? HUGE_VAL : -HUGE_VAL;
  }

  /// 0 means no TTL.
  wall_time redis_expiry(std::uint64_t unix_ms) const {
    expect(unix_ms <= max_redis_expiry_ms, "invalid expiry time of a hash field");
    return unix_ms == 0 ? max_wall_time : offset_.to_log(static_cast<std::int64_t>(unix_ms));
  }

  input& in_;
  unix_offset offset_;
};

format_error unknown_type(type_code type) {
  return format_error(fmt::format("unknown or unsupported type {}", static_cast<unsigned>(type)));
}

/// The types that only Redis 7.4 and later write.
value read_redis_value(input& in, type_code type, unix_offset offset) {
  collection_reader read(in, offset);
  switch (type) {
  case type_code::hash_ttl_rc:
    return read.redis_hash(1);
  case type_code::hash_ttl:
    return read.redis_hash(static_cast<std::uint64_t>(in.int64()));
  case type_code::hash_listpack_ttl:
    in.int64(); // the earliest expiry time
    return read.redis_packed_hash();
  case type_code::hash_listpack_ttl_rc:
    return read.redis_packed_hash();
  case type_code::stream_4:
  case type_code::stream_5:
    return read_stream(in, type, offset);
  default:
    throw unknown_type(type);
  }
}

value read_any_value(input& in, type_code type, dialect origin, unix_offset offset) {
  collection_reader read(in, offset);
  switch (type) {
  case type_code::string:
    return byte_string(in.string());
  case type_code::list:
    return read.plain<list>();
  case type_code::list_ziplist:
    return read.packed<list>(packing::ziplist);
  case type_code::list_quicklist:
    return read.quicklist(packing::ziplist);
  case type_code::list_quicklist_2:
    return read.quicklist(packing::listpack);
  case type_code::set:
    return read.plain<set>();
  case type_code::set_intset:
    return read.packed<set>(packing::intset);
  case type_code::set_listpack:
    return read.packed<set>(packing::listpack);
  case type_code::zset:
  case type_code::zset_text_scores:
    return read.plain_sorted_set(type);
  case type_code::zset_ziplist:
    return read.packed<sorted_set>(packing::ziplist);
  case type_code::zset_listpack:
    return read.packed<sorted_set>(packing::listpack);
  case type_code::hash:
    return read.plain_hash(false);
  case type_code::hash_zipmap:
    return read.packed<hash>(packing::zipmap);
  case type_code::hash_ziplist:
    return read.packed<hash>(packing::ziplist);
  case type_code::hash_listpack:
    return read.packed<hash>(packing::listpack);
  case type_code::stream_1:
  case type_code::stream_2:
  case type_code::stream_3:
    return read_stream(in, type, offset);
  case type_code::module_1:
  case type_code::module_2:
    throw format_error(fmt::format("the module type '{}' is not supported", module_name(in.length())));
  default:
    if (origin == dialect::valkey && type == type_code::valkey_hash_ttl)
      return read.plain_hash(true);
    if (origin == dialect::redis)
      return read_redis_value(in, type, offset);
    throw unknown_type(type);
  }
}

} // namespace

value read_value(input& in, type_code type, dialect origin, unix_offset offset) {
  in.begin_value();
  auto result = read_any_value(in, type, origin, offset);
  if (is_empty(result))
    throw empty_collection();
  return result;
}

std::string module_name(std::uint64_t id) {
  constexpr std::string_view alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  constexpr unsigned version_bits = 10, letter_bits = 6;
  std::string name;
  for (unsigned shift = 64 - letter_bits; shift >= version_bits; shift -= letter_bits)
    name += alphabet[(id >> shift) % alphabet.size()];
  return name;
}

} // namespace troupe::store::rdb
