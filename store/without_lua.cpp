// Replaces the scripting sources if TROUPE_BUILD_SERVER is off. The scripting commands are then unknown.

#include "store/commands.hpp"
#include "store/oom.hpp"
#include "store/script_effects.hpp"

namespace troupe::store {

class lua::engine::interpreter {};

lua::engine::engine() = default;
lua::engine::~engine() = default;

std::span<const command_info> scripting_commands() { return {}; }
std::span<const command_info> function_commands() { return {}; }

bool has_no_writes_flag(const keyspace_state&, arg_span) { return false; }
oom_policy script_oom_policy(const keyspace_state&, arg_span) { return oom_policy::allow; }
oom_policy function_oom_policy(const keyspace_state&, std::string_view) { return oom_policy::allow; }

} // namespace troupe::store
