#pragma once
// Turns a command of the replication stream into commands that Troupe accepts from a client.

#include "server/admin/import/command_stream.hpp"
#include "server/admin/import/key_commands.hpp"

namespace troupe::admin {

/// How much of a key has to be read from the source again.
enum class staleness : unsigned char {
  none,
  metadata, ///< its expiry time, and the counters of a stream's groups
  value,    ///< everything
};

/// Makes expiry times absolute and in milliseconds, removes conditions and options that Troupe lacks, and
/// splits a command that exceeds the size limit. Passes on a command that it does not know. Returns what the
/// result does not reproduce exactly. Throws a std::runtime_error if there is no translation.
staleness translate(replicated_command command, const command_sink& sink);

/// Turns DEL, UNLINK, MSET and MSETNX into one command for each key, and passes on all others.
void split_by_key(arg_list args, const command_sink& sink);

/// Decodes the output of DUMP. Throws a std::runtime_error if Troupe cannot store the value.
key_record decode_key(const key_name& name, std::string_view payload);

} // namespace troupe::admin
