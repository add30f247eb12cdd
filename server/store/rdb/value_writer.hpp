#pragma once
// Encodes one value, in the plain encodings, which every version loads. Nothing is compressed, so the output
// depends only on the value.

#include "server/store/databases/item.hpp"
#include "server/store/databases/unix_offset.hpp"
#include "server/store/rdb/codes.hpp"

#include <memory>
#include <string>

namespace troupe::store::rdb {

struct write_options {
  dialect target = dialect::portable;
  unix_offset offset;
  wall_time now; ///< hash fields that have expired by then are left out
};

void put_length(std::string& out, std::uint64_t number);
void put_string(std::string& out, std::string_view text);
template <class Code>
void put_code(std::string& out, Code code) {
  out += static_cast<char>(code);
}

/// Whether the value is a hash with a field that will expire after `now`.
bool has_field_ttls(value_view val, wall_time now);
/// Precondition: the dialect is not `portable` if `has_field_ttls`.
type_code type_of(value_view val, const write_options& options);

/// Writes a value piece by piece. The value must not change meanwhile.
class value_writer {
 public:
  virtual ~value_writer() = default;
  /// Appends at most one element, or a page of a string. Returns true when the value is complete.
  virtual bool write_next(std::string& out) = 0;
};

/// The output follows the type code and the key. Precondition: as for `type_of`.
std::unique_ptr<value_writer> make_writer(value_view val, const write_options& options);
std::unique_ptr<value_writer> make_stream_writer(const stream& source, type_code type, unix_offset offset);

/// Appends the active time of each consumer, which version 10 lacks, unless all equal the seen time, as a
/// reader of that version assumes.
void write_active_times(std::string& out, const stream& source, unix_offset offset);

} // namespace troupe::store::rdb
