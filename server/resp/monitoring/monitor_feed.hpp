#pragma once
// The clients that have sent MONITOR.

#include "server/resp/client_id.hpp"
#include "server/resp/connection/dispatch_table.hpp"

#include <map>

namespace troupe::resp {

class monitor_feed {
 public:
  explicit monitor_feed(server_state& server) : server_(server) {}

  bool is_empty() const { return monitors_.empty(); }
  bool contains(const connection& client) const;
  void add(connection& client);
  void remove(const connection& client);
  /// Shows an executed command to all monitors, unless it is administrative. If it has run a script, the
  /// script's commands follow.
  /// @param position  among the store commands of the transaction, if there is one
  void show(const connection& from, const store::command_info& command, arg_span args,
            std::size_t position = 0);

 private:
  void push(int database, std::string_view source, arg_span args);

  server_state& server_;
  std::map<client_id, connection*> monitors_;
};

} // namespace troupe::resp
