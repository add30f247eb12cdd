#include "server/store/rdb/value_writer.hpp"

#include "server/store/rdb/bytes.hpp"
#include "server/store/text/numbers.hpp"

#include <bit>

namespace troupe::store::rdb {

namespace {

class string_writer final : public value_writer {
 public:
  explicit string_writer(byte_view text) : text_(text) {}

  bool write_next(std::string& out) override {
    if (text_.page_count() == 0) {
      put_string(out, text_.first_page());
      return true;
    }
    if (written_ == 0)
      put_length(out, text_.size());
    const auto page = text_.piece_at(written_);
    out += page;
    written_ += page.size();
    return written_ == text_.size();
  }

 private:
  byte_view text_;
  std::size_t written_ = 0;
};

template <class Collection>
class collection_writer final : public value_writer {
 public:
  collection_writer(const Collection& source, type_code type, const write_options& options)
      : source_(source), type_(type), options_(options) {}

  bool write_next(std::string& out) override {
    if (rank_ == 0)
      put_header(out);
    put(out, source_.at(rank_));
    return ++rank_ == source_.size();
  }

 private:
  /// Redis counts the expiry times of a hash from a lower bound, which is time 1.
  static constexpr std::uint64_t expiry_base_ms = 1;

  void put_header(std::string& out) const {
    if (type_ == type_code::hash_ttl)
      put_little_endian(out, expiry_base_ms, 8);
    if constexpr (std::is_same_v<Collection, hash>)
      put_length(out, source_.live_size(options_.now));
    else
      put_length(out, source_.size());
  }

  void put(std::string& out, std::string_view element) const { put_string(out, element); }

  void put(std::string& out, const scored_member& element) const {
    put_string(out, element.member);
    put_little_endian(out, std::bit_cast<std::uint64_t>(element.score), 8);
  }

  void put(std::string& out, const hash::entry& entry) const {
    if (entry.expires_at <= options_.now)
      return;
    const bool has_ttl = entry.expires_at != max_wall_time;
    const auto unix_ms = static_cast<std::uint64_t>(options_.offset.to_unix(entry.expires_at));
    if (type_ == type_code::hash_ttl)
      put_length(out, has_ttl ? std::clamp(unix_ms, expiry_base_ms, max_redis_expiry_ms) : 0);
    put_string(out, entry.field);
    put_string(out, entry.value);
    if (type_ == type_code::valkey_hash_ttl)
      put_little_endian(out, has_ttl ? unix_ms : UINT64_MAX, 8);
  }

  const Collection& source_;
  type_code type_;
  write_options options_;
  std::size_t rank_ = 0;
};

} // namespace

void put_length(std::string& out, std::uint64_t number) {
  if (number < 1U << 6U)
    return put_big_endian(out, number, 1);
  if (number < 1U << 14U)
    return put_big_endian(out, std::uint64_t{length_14} << 8U | number, 2);
  put_code(out, number <= UINT32_MAX ? length_32 : length_64);
  put_big_endian(out, number, number <= UINT32_MAX ? 4 : 8);
}

void put_string(std::string& out, std::string_view text) {
  if (const auto number = parse_integer(text))
    for (const auto prefix : {string_int8, string_int16, string_int32}) {
      const std::size_t size = 1U << (prefix - string_int8);
      if (const auto bits = static_cast<std::uint64_t>(*number); sign_extend(bits, 8 * size) == *number) {
        put_code(out, prefix);
        return put_little_endian(out, bits, size);
      }
    }
  put_length(out, text.size());
  out += text;
}

bool has_field_ttls(value_view val, wall_time now) {
  const auto* const fields = val.as<hash>();
  return fields && fields->next_expiry(now) != max_wall_time;
}

type_code type_of(value_view val, const write_options& options) {
  if (has_field_ttls(val, options.now))
    return options.target == dialect::redis ? type_code::hash_ttl : type_code::valkey_hash_ttl;
  if (val.as<stream>())
    return options.target == dialect::portable ? type_code::stream_2 : type_code::stream_3;
  return val.as<list>()         ? type_code::list
         : val.as<set>()        ? type_code::set
         : val.as<sorted_set>() ? type_code::zset
         : val.as<hash>()       ? type_code::hash
                                : type_code::string;
}

std::unique_ptr<value_writer> make_writer(value_view val, const write_options& options) {
  const auto type = type_of(val, options);
  if (const auto* const elements = val.as<list>())
    return std::make_unique<collection_writer<list>>(*elements, type, options);
  if (const auto* const members = val.as<set>())
    return std::make_unique<collection_writer<set>>(*members, type, options);
  if (const auto* const scores = val.as<sorted_set>())
    return std::make_unique<collection_writer<sorted_set>>(*scores, type, options);
  if (const auto* const fields = val.as<hash>())
    return std::make_unique<collection_writer<hash>>(*fields, type, options);
  if (const auto* const entries = val.as<stream>())
    return make_stream_writer(*entries, type, options.offset);
  return std::make_unique<string_writer>(*val.as<byte_string>());
}

} // namespace troupe::store::rdb
