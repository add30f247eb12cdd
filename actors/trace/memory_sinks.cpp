// The sinks that keep records in memory.

#include "actors/trace/binary_records.hpp"

#include <algorithm>
#include <cstring>

namespace troupe::trace {

void ring_sink::write(std::string_view records) {
  for (; records.size() > buffer_.size(); ++dropped_)
    records.remove_prefix(peek_header(records).bytes);
  while (size_ + records.size() > buffer_.size())
    drop_oldest();
  const auto at = wrapped(begin_ + size_);
  const auto first = std::min(records.size(), buffer_.size() - at);
  std::memcpy(buffer_.data() + at, records.data(), first);
  std::memcpy(buffer_.data(), records.data() + first, records.size() - first);
  size_ += records.size();
}

void ring_sink::drop_oldest() {
  record_header head;
  if (begin_ + sizeof head <= buffer_.size()) // fast path: a fixed-size copy is inlined
    std::memcpy(&head, buffer_.data() + begin_, sizeof head);
  else
    copy_out(begin_, &head, sizeof head);
  begin_ = wrapped(begin_ + head.bytes);
  size_ -= head.bytes;
  ++dropped_;
}

void ring_sink::copy_out(std::size_t at, void* to, std::size_t bytes) const {
  const auto first = std::min(bytes, buffer_.size() - at);
  std::memcpy(to, buffer_.data() + at, first);
  std::memcpy(static_cast<char*>(to) + first, buffer_.data(), bytes - first);
}

std::string ring_sink::records() const {
  std::string all(size_, '\0');
  copy_out(begin_, all.data(), size_);
  return all;
}

void memory_sink::write(std::string_view records) {
  constexpr std::size_t chunk_bytes = std::size_t{1} << 20U;
  if (is_full_)
    return;
  if (size_ + records.size() > max_bytes_) {
    is_full_ = true;
    return on_full_();
  }
  if (chunks_.empty() || chunks_.back().size() + records.size() > chunks_.back().capacity())
    chunks_.emplace_back().reserve(std::max(chunk_bytes, records.size()));
  chunks_.back() += records;
  size_ += records.size();
}

} // namespace troupe::trace
