#pragma once
// The entries of SLOWLOG.

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

namespace troupe::redis {

/// A truncated string, stored inline. Every command saves its key in case it turns out to be slow, so this
/// must not allocate.
class truncated_string {
 public:
  truncated_string() = default;
  explicit truncated_string(std::string_view text)
      : size_(static_cast<std::uint8_t>(std::min(text.size(), capacity))),
        is_truncated_(text.size() > capacity) {
    std::copy_n(text.begin(), size_, text_.begin());
  }
  std::string text() const { return std::string(text_.data(), size_) + (is_truncated_ ? "..." : ""); }

 private:
  static constexpr std::size_t capacity = 30;
  std::array<char, capacity> text_;
  std::uint8_t size_ = 0;
  bool is_truncated_ = false;
};

struct slow_log_entry {
  std::uint64_t id;
  std::chrono::microseconds timestamp;
  std::chrono::microseconds latency; ///< from arrival to reply, including replication
  std::string_view name;
  std::string first_argument;
  std::size_t arg_count;
  std::string client_address;
  std::string client_name;
};

/// Newest entry first.
struct slow_log {
  std::deque<slow_log_entry> entries;
  std::uint64_t next_id = 0;

  void add(slow_log_entry entry, std::size_t max_entries) {
    entry.id = next_id++;
    entries.push_front(std::move(entry));
    if (entries.size() > max_entries)
      entries.resize(max_entries);
  }
};

} // namespace troupe::redis
