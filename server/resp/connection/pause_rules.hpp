#pragma once
// Which commands CLIENT PAUSE delays.

#include "server/resp/connection/transaction.hpp"

namespace troupe::redis {

/// Whether the command runs even during CLIENT PAUSE ALL, so that an operator can always end the pause.
bool ignores_pause(const store::command_info& command);

/// How a command, or the transaction of EXEC, may write.
struct possible_writes {
  bool is_certain = false;
  std::vector<troupe::command> scripts; ///< these count unless they have the flag `no-writes`
};
possible_writes find_writes(const store::command_info& command, arg_span args, const transaction& queued);

} // namespace troupe::redis
