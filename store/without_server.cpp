// Replaces the sources that need Lua or OpenSSL if TROUPE_BUILD_SERVER is off. The scripting commands are
// then unknown.

#include "store/commands.hpp"
#include "store/digest.hpp"
#include "store/oom.hpp"
#include "store/script_effects.hpp"

#include <fmt/format.h>
#include <xxhash.h>

namespace troupe::store {

class lua::engine::interpreter {};

lua::engine::engine() = default;
lua::engine::~engine() = default;

std::span<const command_info> scripting_commands() { return {}; }
std::span<const command_info> function_commands() { return {}; }

bool has_no_writes_flag(const keyspace_state&, arg_span) { return false; }
oom_policy script_oom_policy(const keyspace_state&, arg_span) { return oom_policy::allow; }
oom_policy function_oom_policy(const keyspace_state&, std::string_view) { return oom_policy::allow; }

/// Not SHA-256, and not secure. Such a build has only simulated clients, whose passwords protect nothing.
std::string sha256_hex(std::string_view text) {
  return fmt::format("{:0{}x}", XXH3_64bits(text.data(), text.size()), sha256_hex_digits);
}

} // namespace troupe::store
