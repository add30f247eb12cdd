#pragma once
// The option --replication, which troupe-replica and troupe-sim share.

#include "app/command_line.hpp"
#include "app/replication_argument.hpp"

namespace troupe::app {

/// Adds the option and its environment variable. Parsing throws usage_error for an unknown value of either.
inline void add_replication_option(CLI::App& app, raft::replication_mode& mode) {
  // Later versions of CLI11 would silently ignore a variable that a validator rejects.
  const auto set_mode = [&mode](const std::string& name) {
    if (name != "quorum" && name != "all")
      throw usage_error("--replication or TROUPE_REPLICATION: expected quorum or all, not " + name);
    mode = name == "all" ? raft::replication_mode::all_followers : raft::replication_mode::minimal_quorum;
  };
  app.add_option_function<std::string>("--replication", set_mode,
                                       "To whom the leader of troupe-replica sends a new entry at once: a "
                                       "minimal quorum (the default), or all followers")
      ->type_name("quorum|all")
      ->envname("TROUPE_REPLICATION");
}

} // namespace troupe::app
