#pragma once
// The clients that have sent MONITOR.

#include "server/resp/clients/client_list.hpp"

#include <map>

namespace troupe::resp {

class monitor_feed {
 public:
  monitor_feed(const backend& node, client_list& clients) : node_(node), clients_(clients) {}

  bool is_empty() const { return monitors_.empty(); }
  void add(connection& client);
  void remove(connection& client);
  /// Shows an executed command to all monitors, unless it is administrative. If it has run a script, the
  /// script's commands follow.
  /// @param position  among the store commands of the transaction, if there is one
  void show(const connection& from, const store::command_info& command, arg_span args,
            std::size_t position = 0);

 private:
  void push(int database, std::string_view source, arg_span args);

  const backend& node_;
  client_list& clients_;
  std::map<client_id, connection*> monitors_;
};

} // namespace troupe::resp
