#pragma once
// One client's CLIENT TRACKING settings.

#include "protocol/types.hpp"
#include "server/resp/client_id.hpp"

#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace troupe::resp {

/// The prefixes of BCAST mode. None starts with another, except that the empty prefix can always be added.
class prefix_set {
 public:
  const std::set<std::string, std::less<>>& all() const { return prefixes_; }
  /// Estimated memory usage.
  std::size_t bytes() const { return bytes_; }

  void add(std::string_view prefix) {
    constexpr std::size_t overhead_bytes = 64;
    bytes_ += prefixes_.emplace(prefix).second ? prefix.size() + overhead_bytes : 0;
  }
  /// The prefix with which the key starts, or null.
  const std::string* match(std::string_view key) const {
    const auto next = prefixes_.upper_bound(key);
    if (next == prefixes_.begin())
      return nullptr;
    const auto& candidate = prefixes_.begin()->empty() ? *prefixes_.begin() : *std::prev(next);
    return key.starts_with(candidate) ? &candidate : nullptr;
  }
  /// A prefix that shares keys with `other`, or null.
  const std::string* find_overlap(std::string_view other) const {
    const auto next = prefixes_.lower_bound(other);
    return next != prefixes_.end() && next->starts_with(other) ? &*next : match(other);
  }

 private:
  std::set<std::string, std::less<>> prefixes_;
  std::size_t bytes_ = 0;
};

enum class tracking_mode : unsigned char {
  off,
  all_reads,
  opt_in,    ///< only the reads after CLIENT CACHING YES
  opt_out,   ///< all reads except those after CLIENT CACHING NO
  broadcast, ///< all keys with one of the prefixes, whether read or not
};

struct tracking_options {
  tracking_mode mode = tracking_mode::off;
  bool no_loop = false;             ///< the client's own writes cause no message
  bool has_caching_command = false; ///< CLIENT CACHING applies to the next command or transaction
  bool is_redirect_broken = false;
  client_id redirect = 0;                  ///< receives the messages; 0: the client itself
  std::optional<replica_id> redirect_node; ///< set if that client is connected to another node
  prefix_set prefixes;

  bool is_on() const { return mode != tracking_mode::off; }
  /// For CLIENT GETREDIR: -1 if tracking is off.
  std::int64_t reported_redirect() const { return is_on() ? static_cast<std::int64_t>(redirect) : -1; }
  /// Whether the server remembers the keys that the next command reads.
  bool tracks_next_command() const {
    return mode == tracking_mode::all_reads || (mode == tracking_mode::opt_in && has_caching_command) ||
           (mode == tracking_mode::opt_out && !has_caching_command);
  }
};

} // namespace troupe::resp
