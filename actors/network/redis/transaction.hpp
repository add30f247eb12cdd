#pragma once
// What a client has queued since MULTI, and the keys that it watches.

#include "actors/network/redis/command_table.hpp"
#include "protocol/command.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::redis {

class transaction {
 public:
  struct queued_command {
    known_command* command;
    troupe::command words;
  };

  bool is_open() const { return is_open_; }
  void open() { is_open_ = true; }
  /// Forgets everything, also the watched keys.
  void close() { *this = {}; }
  /// A command could not be queued: EXEC will refuse the whole.
  void spoil() { is_spoilt_ = is_open_; }
  bool is_spoilt() const { return is_spoilt_; }

  /// False if it is too much for one transaction; then it is spoilt.
  bool add(known_command& command, words arguments);
  const std::vector<queued_command>& commands() const { return commands_; }
  std::size_t bytes() const { return bytes_ + watched_bytes_; }

  /// Whether more keys can be watched, together as long as these.
  bool has_room_for(words keys) const;
  /// The first version counts: a key that is watched twice may have changed in between.
  /// @param version  a number, as the state wrote it
  void watch(int database, std::string_view key, std::string_view version);
  void unwatch();

  /// Whether the state has to do with it, and whether nobody else has.
  bool needs_state() const { return !watched_.empty() || own_commands_ < commands_.size(); }
  /// Whether one of the commands may need more memory for data.
  bool needs_memory() const;
  bool is_for_state_only() const { return own_commands_ == 0; }
  /// `.transaction` with what is for the state.
  /// @param database  the one that is selected where it begins
  /// @param is_out_of_memory  this node is beyond `maxmemory`; recorded in the entry if it has scripts
  troupe::command for_state(int database, bool is_out_of_memory) const;

 private:
  bool is_open_ = false;
  bool is_spoilt_ = false;
  std::size_t bytes_ = 0; ///< of the commands
  std::vector<queued_command> commands_;
  std::size_t own_commands_ = 0;                               ///< about the connection or the server
  std::map<std::pair<int, std::string>, std::string> watched_; ///< database and key, and its version
  std::size_t watched_bytes_ = 0;
};

} // namespace troupe::redis
