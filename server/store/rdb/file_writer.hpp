#pragma once
// Writes a dump file incrementally while writes continue.

#include "server/store/databases/item_table.hpp"
#include "server/store/databases/keyspace_view.hpp"
#include "server/store/lua/function_libraries.hpp"
#include "server/store/rdb/value_writer.hpp"

#include <vector>

namespace troupe::store {
struct keyspace_data;
}

namespace troupe::store::rdb {

enum class file_contents : unsigned char { all, libraries };
/// Who will load the file. Only Troupe may get a stream that is described in unportable.hpp.
enum class file_audience : unsigned char { any_server, troupe };

/// Holds a copy-on-write view of the keyspace as of construction, as `snapshot_serializer` does.
class file_writer {
 public:
  /// @param keys  a view of `state`; if it is null, `state` should not change
  file_writer(const keyspace_data& state, dialect target, file_contents contents = file_contents::all,
              std::unique_ptr<keyspace_view> keys = nullptr,
              file_audience audience = file_audience::any_server);
  file_writer(const file_writer&) = delete;
  file_writer& operator=(const file_writer&) = delete;

  /// Does a bounded amount of work, which appends nothing, or up to about `bytes` bytes and one element.
  /// Returns true when the file is complete. Throws `format_error` if the dialect cannot express a key for
  /// the audience; this happens before the first output.
  bool write_chunk(std::string& out, std::size_t bytes);
  /// If so, `write_chunk` must not be called again.
  bool is_abandoned() const { return keys_->is_dropped(); }

 private:
  enum class phase : unsigned char { check, header, libraries, keys, end };

  void write_next(std::string& out);
  void check_item();
  void check_stream_entry();
  [[noreturn]] void refuse_checked_key(std::string_view reason) const;
  void write_header(std::string& out);
  void write_library(std::string& out);
  void begin_item(std::string& out);

  write_options options_;
  std::unique_ptr<keyspace_view> keys_;
  function_libraries::library_tree libraries_;
  file_audience audience_;
  bool lacks_slots_; ///< the keys are those of one shard among several
  phase phase_;
  const item_table::entry* checked_item_ = nullptr;
  std::size_t unchecked_entries_ = 0; ///< of `checked_item_`, if that is a stream
  std::size_t next_library_ = 0;
  std::optional<std::size_t> selected_; ///< the database of the last key written
  std::unique_ptr<value_writer> value_; ///< null between keys
  std::uint64_t crc_ = 0;
};

} // namespace troupe::store::rdb
