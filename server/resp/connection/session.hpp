#pragma once
// What a client has set for its own connection.

#include "server/cluster/client_messages.hpp"
#include "server/resp/client_id.hpp"
#include "server/resp/wire/reply_encoder.hpp"

#include <array>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace troupe::resp {

using cluster::subscription_kind;

/// The subscriptions of one client. `server_state::subscribe` keeps the node's tables in step with them.
class subscriptions {
 public:
  using names = std::set<std::string, std::less<>>;

  const names& of(subscription_kind kind) const { return names_[static_cast<std::size_t>(kind)]; }
  /// The count that SUBSCRIBE reports: channels and patterns are counted together.
  std::size_t count(subscription_kind kind) const {
    using enum subscription_kind;
    return kind == shard_channel ? of(kind).size() : of(channel).size() + of(pattern).size();
  }
  bool is_empty() const { return bytes_ == 0; }
  /// Estimated memory usage.
  std::size_t bytes() const { return bytes_; }

  /// Returns false if already subscribed.
  bool add(subscription_kind kind, std::string_view name) {
    const bool is_new = names_[static_cast<std::size_t>(kind)].emplace(name).second;
    bytes_ += is_new ? memory_of(name) : 0;
    return is_new;
  }
  /// Returns false if not subscribed.
  bool remove(subscription_kind kind, std::string_view name) {
    const bool was_present = names_[static_cast<std::size_t>(kind)].erase(std::string(name)) > 0;
    bytes_ -= was_present ? memory_of(name) : 0;
    return was_present;
  }

 private:
  /// It is in this set and in the node's table. The rest stands for the copies that the peers keep.
  static std::size_t memory_of(std::string_view name) { return 3 * name.size() + 512; }

  std::array<names, 3> names_;
  std::size_t bytes_ = 0;
};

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

/// What REPLCONF has set, for SYNC.
struct export_options {
  bool is_rdb_only = false; ///< the client expects no writes after the file
  bool is_functions_only = false;
  bool accepts_eof_mark = false;
  bool is_valkey_9 = false;      ///< or later, so the client reads that dialect
  bool reads_any_stream = false; ///< see server/store/rdb/unportable.hpp
};

/// Per-client settings. RESET restores most of them.
struct session {
  resp::protocol protocol = protocol::resp2;
  int database = 0;
  bool reply_off = false;   ///< CLIENT REPLY OFF
  bool no_evict = false;    ///< CLIENT NO-EVICT
  bool no_touch = false;    ///< CLIENT NO-TOUCH; only reported, because no access times are kept
  bool is_readonly = false; ///< READONLY: the client accepts stale reads, if the cluster allows them
  std::string name;
  std::string library;
  std::string library_version;
  export_options exports;
  tracking_options tracking; ///< see `client_tracking::enable`

  std::size_t bytes() const {
    return name.size() + library.size() + library_version.size() + tracking.prefixes.bytes();
  }
};

} // namespace troupe::resp
