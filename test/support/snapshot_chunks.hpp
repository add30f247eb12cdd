#pragma once

#include "protocol/raft/snapshot_reader.hpp"
#include "protocol/snapshot_format.hpp"

namespace troupe::test {

/// Feeds a whole snapshot to the reader in chunks. Returns the first error, if any.
inline std::optional<std::string> read_in_chunks(raft::snapshot_reader& reader, std::string_view text,
                                                 std::size_t chunk_bytes) {
  // Each chunk is a temporary copy, so that sanitizers detect a reader that keeps a reference to it.
  for (; text.size() > chunk_bytes; text.remove_prefix(chunk_bytes))
    if (auto error = reader.read(std::string(text.substr(0, chunk_bytes)), false))
      return error;
  return reader.read(std::string(text), true);
}

/// Numbers and strings in the snapshot format.
template <class... Items>
std::string snapshot_items(const Items&... items) {
  std::string out;
  const auto write = [&]<class Item>(const Item& item) {
    if constexpr (std::is_integral_v<Item>)
      write_number(out, static_cast<std::uint64_t>(item));
    else
      write_text(out, item);
  };
  (write(items), ...);
  return out;
}

} // namespace troupe::test
