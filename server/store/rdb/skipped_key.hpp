#pragma once
// The errors that concern only one key of a dump file.

#include "server/store/rdb/format.hpp"

namespace troupe::store::rdb {

/// A list, set, sorted set or hash without elements. Bugs in old versions of Redis have left such keys in
/// dump files, and Redis skips them when it loads one.
class empty_collection : public format_error {
 public:
  empty_collection() : format_error("the collection is empty") {}
};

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

} // namespace troupe::store::rdb
