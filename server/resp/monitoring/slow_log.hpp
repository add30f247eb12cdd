#pragma once
// The entries of SLOWLOG.

#include <chrono>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::resp {

/// Shortens a command as Redis does: to 32 arguments of 128 bytes, with notes on what is missing.
std::vector<std::string> abbreviate_command(std::span<const std::string_view> args);

struct slow_log_entry {
  std::uint64_t id;
  std::chrono::microseconds timestamp;
  std::chrono::microseconds latency; ///< from arrival to reply, including replication
  std::vector<std::string> args;     ///< abbreviated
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

} // namespace troupe::resp
