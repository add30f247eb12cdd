// Replaces `troupe-check live` if TROUPE_BUILD_SERVER is off: its Redis client needs OpenSSL.

#include "app/check/command.hpp"

namespace troupe::check {

void add_live_command(CLI::App&, exit_status&) {}

} // namespace troupe::check
