#include "server/store/rdb/file_reader.hpp"

#include "server/store/rdb/bytes.hpp"
#include "server/store/rdb/value_reader.hpp"

#include <fmt/format.h>

#include <charconv>

namespace troupe::store::rdb {

class file_reader::parser {
 public:
  explicit parser(source next_bytes) : in(std::move(next_bytes), unlimited) {}

  std::optional<file_record> next() {
    has_key_ = false;
    try {
      if (version_ == 0)
        read_magic();
      return has_ended_ ? std::nullopt : read_record();
    } catch (const skipped_key&) {
      throw;
    } catch (const format_error& error) {
      const auto where = has_key_         ? fmt::format("key {} in database {}", quote_key(key_), database_)
                         : key_count_ > 0 ? "after key " + quote_key(key_)
                                          : std::string("before the first key");
      throw format_error(fmt::format("{}, at byte {}: {}", where, in.offset(), error.what()));
    }
  }

  meter unlimited;
  input in;
  std::map<std::string, std::string> aux_fields;
  std::set<std::string> skipped_modules;

 private:
  /// Bounds what is kept of the fields and module names. Redis 5 and 6 store scripts in such fields.
  static constexpr std::size_t max_kept = 1'024;

  void read_magic() {
    auto text = in.bytes(9);
    const bool is_valkey = text.starts_with("VALKEY");
    expect(is_valkey || text.starts_with("REDIS"), "this is not an RDB file");
    text.remove_prefix(is_valkey ? 6 : 5);
    const auto* const end = text.data() + text.size();
    expect(std::from_chars(text.data(), end, version_).ptr == end && version_ > 0, "this is not an RDB file");
    if (!is_known_version(version_) || is_valkey != (dialect_of(version_) == dialect::valkey))
      throw format_error(fmt::format("RDB version {} is not supported", version_));
  }

  std::optional<file_record> read_record() {
    std::optional<std::int64_t> expires_at_ms;
    bool has_module_metadata = false;
    auto code = in.byte();
    for (; opcode{code} >= opcode::key_metadata; code = in.byte()) {
      if (opcode{code} == opcode::expire_ms) {
        expires_at_ms = in.int64();
      } else if (opcode{code} == opcode::expire_seconds) {
        expires_at_ms = 1000 * signed_little_endian(in.bytes(4));
      } else if (opcode{code} == opcode::key_metadata) {
        has_module_metadata = skip_key_metadata();
      } else if (opcode{code} == opcode::library) {
        return library_record{in.string()};
      } else if (opcode{code} == opcode::end) {
        read_checksum();
        return std::nullopt;
      } else {
        read_setting(opcode{code});
      }
    }
    key_ = in.string();
    has_key_ = true;
    ++key_count_;
    key_record record{database_, key_, expires_at_ms, read_storable_value(type_code{code})};
    if (has_module_metadata)
      throw skipped_key("metadata of modules is not supported", database_, key_, true);
    return record;
  }

  /// Consumes the value even if it throws `skipped_key`.
  value read_storable_value(type_code type) {
    constexpr type_code redis_array{28};
    if (type == type_code::module_2) {
      const auto name = module_name(in.length());
      skip_module_data();
      throw skipped_key(fmt::format("the module type '{}' is not supported", name), database_, key_, true);
    }
    if (type == redis_array && dialect_of(version_) == dialect::redis) {
      skip_array();
      throw skipped_key("arrays are not supported", database_, key_, true);
    }
    try {
      return read_value(in, type, dialect_of(version_), {});
    } catch (const empty_collection& error) {
      throw skipped_key(error.what(), database_, key_, false);
    }
  }

  /// An optional position for ARINSERT, and then an index, a tag and a value for each element.
  void skip_array() {
    enum tag : std::uint64_t { text, integer, float64, short_text };
    auto count = in.length();
    if (in.length() != 0)
      in.length();
    for (; count > 0; --count) {
      in.length();
      const auto kind = in.length();
      expect(kind <= short_text, "invalid array element");
      if (kind == integer || kind == float64)
        in.int64();
      else
        in.string();
    }
  }

  /// The opcodes that produce no record. Most are hints for sizing tables and for eviction.
  void read_setting(opcode code) {
    switch (code) {
    case opcode::select_db:
      database_ = in.length();
      return;
    case opcode::aux:
      return read_aux_field();
    case opcode::module_aux:
      if (auto name = module_name(in.length()); skipped_modules.size() < max_kept)
        skipped_modules.insert(std::move(name));
      return skip_module_data();
    case opcode::frequency:
      in.byte();
      return;
    case opcode::idle:
      return skip_lengths(1);
    case opcode::resize_db:
      return skip_lengths(2);
    case opcode::slot_info:
      aux_fields.try_emplace("slot-info"); // the field that Valkey writes instead
      return skip_lengths(3);
    default:
      throw format_error("functions from a release candidate of Redis 7.0 are not supported");
    }
  }

  void skip_lengths(int count) {
    while (count-- > 0)
      in.length();
  }

  void read_aux_field() {
    auto name = in.string();
    auto text = in.string();
    if (aux_fields.size() < max_kept && name.size() < max_kept) // the presence of a long field counts too
      aux_fields[std::move(name)] = text.size() < max_kept ? std::move(text) : "";
  }

  /// A module writes tagged values, so they can be skipped without it.
  void skip_module_data() {
    enum tag : std::uint64_t { end, signed_integer, unsigned_integer, float32, float64, text };
    for (auto next = in.length(); next != end; next = in.length()) {
      expect(next <= text, "invalid module data");
      if (next == text)
        in.string();
      else if (next == float32 || next == float64)
        in.bytes(next == float32 ? 4 : 8);
      else
        in.length();
    }
  }

  /// Reads on to the key, so that the error can name it. Returns whether there was any metadata.
  bool skip_key_metadata() {
    expect(dialect_of(version_) != dialect::valkey, "the file was saved during a slot migration");
    const auto classes = in.length();
    for (auto left = classes; left > 0; --left) {
      in.bytes(4);
      skip_module_data();
    }
    return classes > 0;
  }

  void read_checksum() {
    constexpr unsigned first_version_with_checksum = 5;
    has_ended_ = true;
    if (version_ < first_version_with_checksum)
      return;
    const auto actual = in.checksum();
    const auto declared = little_endian(in.bytes(checksum_bytes));
    expect(declared == actual || declared == 0, "wrong checksum"); // 0: `rdbchecksum no`
  }

  unsigned version_ = 0;
  bool has_ended_ = false;
  std::uint64_t database_ = 0;
  std::uint64_t key_count_ = 0;
  std::string key_;      ///< the latest one
  bool has_key_ = false; ///< `key_` belongs to the current record
};

file_reader::file_reader(source next_bytes) : parser_(std::make_unique<parser>(std::move(next_bytes))) {}
file_reader::~file_reader() = default;

std::optional<file_record> file_reader::next() { return parser_->next(); }
const std::map<std::string, std::string>& file_reader::aux_fields() const { return parser_->aux_fields; }
const std::set<std::string>& file_reader::skipped_modules() const { return parser_->skipped_modules; }
std::uint64_t file_reader::offset() const { return parser_->in.offset(); }
std::string_view file_reader::unread() const { return parser_->in.unread(); }

} // namespace troupe::store::rdb
