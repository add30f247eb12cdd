#pragma once

#include "actors/log_store/disk/recover.hpp"
#include "app/command_line.hpp"
#include "protocol/state_machine.hpp"

namespace troupe::app {

/// Adds the `backup` subcommand, which runs during parsing and stores its exit status in `status`.
void add_backup_command(CLI::App& app, int& status);

// ---- the steps of a backup, which `recover` shares. They throw usage_error or disk_error.

/// The contents of a data directory.
struct backup_source {
  std::string directory;
  disk::log_identity owner;
  raft::stored_state stored;
};

/// The contents of a new single-node cluster.
struct backup_image {
  replica_id self;
  term_number term;
  raft::snapshot header; ///< without data
  std::unique_ptr<snapshottable> state;
  std::chrono::milliseconds unix_offset; ///< Unix time minus log time
};

void require_empty_target(const std::string& directory);

/// Does not modify the directory.
/// @param force  read a damaged log up to its first missing entry
backup_source read_backup_source(const std::string& directory, bool force);

/// Applies all entries of the source, committed or not.
backup_image make_backup_image(const backup_source& source);

/// `index 7 (2026-01-31 12:00:00 UTC)`
std::string describe_end(const backup_image& image);

/// Durably creates a data directory. It has a new cluster name, so the old members cannot connect to it.
void write_backup_image(backup_image image, std::string directory);

} // namespace troupe::app
