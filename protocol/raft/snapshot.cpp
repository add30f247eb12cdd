#include "protocol/raft/snapshot.hpp"

#include <utility>

namespace troupe::raft {

std::string snapshot_data::read(std::uint64_t offset, std::size_t bytes) const {
  std::string result;
  while (result.size() < bytes && offset + result.size() < size())
    result += read_some(offset + result.size(), bytes - result.size());
  return result;
}

void memory_snapshot::append(std::string part) {
  const auto offset = std::exchange(size_, size_ + part.size());
  if (!part.empty())
    parts_.emplace(offset, std::move(part));
}

std::string memory_snapshot::read_some(std::uint64_t offset, std::size_t max_bytes) const {
  const auto& [begin, part] = *std::prev(parts_.upper_bound(offset));
  return part.substr(offset - begin, max_bytes);
}

snapshot_data_ptr make_snapshot_data(std::string bytes) {
  auto data = std::make_shared<memory_snapshot>();
  data->append(std::move(bytes));
  return data;
}

staged_snapshot memory_stager::write(snapshot_part part) {
  if (part.offset == 0)
    current_ = {};
  current_.append(std::move(part.data));
  return {part.last_index,
          part.is_last ? std::make_shared<memory_snapshot>(std::exchange(current_, {})) : nullptr};
}

} // namespace troupe::raft
