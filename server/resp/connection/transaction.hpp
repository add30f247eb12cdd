#pragma once
// A client's MULTI state: the queued commands and the watched keys.

#include "server/cluster/log_payload.hpp"
#include "server/resp/node/dispatch_table.hpp"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::resp {

/// Parses the argument of SELECT. Returns nullopt if it is not a valid database index.
std::optional<int> parse_database(std::string_view index);

class transaction {
 public:
  struct queued_command {
    registered_command* command;
    troupe::command args;
  };

  bool is_open() const { return is_open_; }
  void open() { is_open_ = true; }
  /// Discards the queued commands and the watched keys.
  void close() { *this = {}; }
  /// Makes EXEC fail because a command could not be queued (CLIENT_DIRTY_EXEC in Redis).
  void flag_dirty() { is_dirty_ = is_open_; }
  bool is_dirty() const { return is_dirty_; }

  /// Queues a command. If that would exceed the size limit, flags the transaction as dirty and returns false.
  bool add(registered_command& command, arg_span args);
  const std::vector<queued_command>& commands() const { return commands_; }
  /// An upper bound on its size in the log.
  std::size_t bytes() const { return bytes_ + watched_bytes_; }
  /// Its size on the heap.
  std::size_t memory() const {
    constexpr std::size_t bytes_per_command = 64, bytes_per_watched_key = 72;
    return bytes() + argument_count_ * sizeof(std::string_view) + commands_.size() * bytes_per_command +
           (watched_.size() + redirected_.size()) * bytes_per_watched_key;
  }

  /// Whether these keys fit within the size limit.
  bool can_watch(arg_span keys) const;
  /// If a key is watched twice, the first version is kept, since the key may have changed in between.
  void watch(int database, std::string_view key, std::uint64_t version);
  /// Makes EXEC return nil, as if a watched key had changed, because a WATCH has failed. Some libraries
  /// ignore the reply to WATCH. Lasts as long as a watched key would.
  void flag_unguarded() { is_unguarded_ = true; }
  bool is_unguarded() const { return is_unguarded_; }
  /// Records the keys of a WATCH that has got MOVED. That is routine for a cluster client, which follows the
  /// redirect and reuses this connection without UNWATCH, so it must not make every transaction fail.
  void on_watch_redirected(arg_span keys);
  /// Those keys, unless they have been watched since.
  const std::set<std::string>& redirected_keys() const { return redirected_; }
  void unwatch();
  std::size_t watched_count() const { return watched_.size(); }

  /// Whether there are store commands or watched keys.
  bool needs_store() const { return !watched_.empty() || local_command_count_ < commands_.size(); }
  /// Whether any queued command has one of these flags.
  bool has(store::command_flag any_of) const;
  bool is_store_only() const { return local_command_count_ == 0; }
  /// Builds the operation from the watched keys and the store commands.
  /// @param database  the database selected at MULTI
  cluster::run_transaction make_operation(int database) const;

 private:
  bool is_open_ = false;
  bool is_dirty_ = false;
  bool is_unguarded_ = false;
  std::size_t bytes_ = 0; ///< of the queued commands
  std::vector<queued_command> commands_;
  std::size_t argument_count_ = 0;
  std::size_t local_command_count_ = 0;
  std::map<std::pair<int, std::string>, std::uint64_t> watched_; ///< (database, key) to version
  std::set<std::string> redirected_;
  std::size_t watched_bytes_ = 0; ///< of `watched_` and `redirected_`
};

} // namespace troupe::resp
