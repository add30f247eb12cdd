#pragma once
// Answers the calls of a script that concern the node and its clients, and not the data.

#include "server/resp/server_state.hpp"
#include "server/store/lua/script_host.hpp"

namespace troupe::resp {

/// Registers itself with the node's `running_script` for its lifetime. The store checks the permissions.
class script_calls final : public store::script_frontend {
 public:
  explicit script_calls(server_state& server) : server_(server) { server_.node().script().frontend = this; }
  ~script_calls() { server_.node().script().frontend = nullptr; }
  script_calls(const script_calls&) = delete;
  script_calls& operator=(const script_calls&) = delete;

  std::size_t count_receivers(std::string_view channel, bool is_sharded) override;
  const store::command_info* find_local_command(arg_span args) override;
  void run_local_command(const store::command_info& row, arg_span args, store::reply& out) override;

 private:
  server_state& server_;
};

} // namespace troupe::resp
