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
class excerpt {
 public:
  excerpt() = default;
  explicit excerpt(std::string_view text)
      : size_(static_cast<std::uint8_t>(std::min(text.size(), room))), is_cut_(text.size() > room) {
    std::copy_n(text.begin(), size_, text_.begin());
  }
  std::string text() const { return std::string(text_.data(), size_) + (is_cut_ ? "..." : ""); }

 private:
  static constexpr std::size_t room = 30;
  std::array<char, room> text_;
  std::uint8_t size_ = 0;
  bool is_cut_ = false;
};

struct slow_command {
  std::uint64_t number;
  std::chrono::microseconds when;
  std::chrono::microseconds took; ///< from arrival to reply, including replication
  std::string_view name;
  std::string first_argument;
  std::size_t words;
  std::string client_address;
  std::string client_name;
};

/// Newest entry first.
struct slow_log {
  std::deque<slow_command> commands;
  std::uint64_t next_number = 0;

  void add(slow_command c, std::size_t most) {
    c.number = next_number++;
    commands.push_front(std::move(c));
    if (commands.size() > most)
      commands.resize(most);
  }
};

} // namespace troupe::redis
