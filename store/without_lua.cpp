// Replaces the scripting sources if TROUPE_BUILD_SERVER is off. The scripting commands are then unknown, and
// a snapshot that contains a script or a library is rejected.

#include "store/commands.hpp"
#include "store/script_session.hpp"

namespace troupe::store {

class lua::engine::interpreter {};

lua::engine::engine(const limits& script_limits) : limits_(script_limits) {}
lua::engine::~engine() = default;
std::uint64_t lua::engine::steps_used() const { return 0; }

std::span<const command_info> scripting_commands() { return {}; }
std::span<const command_info> function_commands() { return {}; }

oom_policy script_oom_policy(const keyspace_state&, arg_span) { return oom_policy::allow; }
oom_policy function_oom_policy(const keyspace_state&, std::string_view) { return oom_policy::allow; }

bool restore_script(keyspace_state&, std::string_view, std::uint64_t) { return false; }

std::string load_library(keyspace_state&, std::string_view, bool) {
  throw command_error{"ERR This program was built without Lua"};
}

} // namespace troupe::store
