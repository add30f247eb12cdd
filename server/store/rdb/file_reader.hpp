#pragma once
// Reads a dump file of Redis 2.6 to 8 or Valkey 7 to 9, one key at a time.

#include "server/store/databases/item.hpp"
#include "server/store/rdb/format.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>

namespace troupe::store::rdb {

/// `file_reader::next` has consumed a well-formed key that Troupe cannot store. Unlike after any other
/// `format_error`, the reader continues with the next key if it is called again.
class skipped_key : public format_error {
 public:
  skipped_key(const std::string& reason, std::uint64_t database_index, std::string name, bool has_data)
      : format_error(reason), database(database_index), key(std::move(name)), loses_data(has_data) {}

  std::uint64_t database;
  std::string key;
  bool loses_data; ///< false for an empty collection
};

/// Expired keys and hash fields are reported like all others.
struct key_record {
  std::uint64_t database = 0; ///< may be one that Troupe does not have
  std::string key;
  std::optional<std::int64_t> expires_at_ms; ///< Unix time
  store::value value;                        ///< the times inside it are Unix times
};

struct library_record {
  std::string code; ///< the argument of FUNCTION LOAD
};

using file_record = std::variant<key_record, library_record>;

/// Holds only the current key in memory, and allocates in proportion to the bytes that really arrive.
class file_reader {
 public:
  /// Returns the next bytes of the file, which stay valid until the next call; none at the end of the input.
  /// Its exceptions pass through the reader. It is not called again once the checksum has arrived.
  using source = std::function<std::string_view()>;

  explicit file_reader(source next_bytes);
  ~file_reader();

  /// Returns nullopt at the end of the file, once the checksum is verified. Throws `format_error`, with the
  /// offset and the key in its message; the reader is then unusable.
  std::optional<file_record> next();

  /// The auxiliary fields read so far, such as `redis-ver` and `repl-stream-db`. They precede the keys.
  const std::map<std::string, std::string>& aux_fields() const;
  /// The modules whose global data, such as index definitions, was skipped. Redis 8 writes such data even for
  /// unused modules, so it is no error, but the caller must tell the user.
  const std::set<std::string>& skipped_modules() const;
  /// The number of bytes consumed.
  std::uint64_t offset() const;
  /// The bytes that the source has delivered and the reader has not consumed: at the end, what follows the
  /// file.
  std::string_view unread() const;

 private:
  class parser;
  std::unique_ptr<parser> parser_;
};

} // namespace troupe::store::rdb
