#pragma once
// What is replicated. Raft keeps the log of commands the same everywhere; whoever implements this says what
// they mean.

#include "protocol/client_messages.hpp"
#include "protocol/command.hpp"
#include "protocol/raft/snapshot_reader.hpp"
#include "protocol/types.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace troupe {

/// Where a committed command stands in the log, when its leader took it in, and who asked for it.
struct occasion {
  log_index index;
  term_number term;
  wall_time time; ///< never goes back from one entry to the next
  const request_id& request;
  /// False if no client of this node waits: the answer may then be a placeholder. It must not affect the
  /// state.
  bool needs_reply = true;
};

/// Every replica applies the same commands in the same order and has to end up with the same state and the
/// same answers. So what it does may depend on the commands and their occasions only: on no clock, chance,
/// address or order of an unordered container.
class state_machine {
 public:
  virtual ~state_machine() = default;

  /// Whether this command changes nothing, whatever the state, and so need not go through the log.
  virtual bool is_read(const command& c) const = 0;

  /// Carries out a committed command and returns what its client is answered; never an empty text. Never
  /// throws and always ends: else one command would stop all replicas, and again at each restart.
  virtual std::string apply(const command& c, const occasion& o) = 0;

  /// Answers a command that changes nothing, from what was applied so far.
  /// @param now  of the log's clock, for those who ask how much time is left; 0: as of the last entry
  virtual std::string read(const command& c, wall_time now) = 0;

  /// Whether this read would see something that ends by time alone, at `now` or before. It has to wait until
  /// that moment is in the log.
  virtual bool waits_for_time(const command&, wall_time /*now*/) const { return false; }
  /// When something ends by time alone, next. Whoever leads then puts that moment into the log, with an entry
  /// that has no command.
  virtual wall_time next_change() const { return end_of_time; }
  /// Time has passed in the log without a command.
  virtual void pass_time(wall_time) {}
  /// Sets Unix time minus log time, for commands that take or report an absolute time. The caller replicates
  /// the offset, and sets it again when it installs a snapshot.
  virtual void set_unix_offset(std::chrono::milliseconds /*offset*/) {}

  // ---- versions of the commands: servers are updated one after the other, and have to do the same meanwhile

  /// The newest version that this program knows. It counts up when a command is added or changed.
  virtual std::uint32_t known_version() const { return 1; }
  /// From now on commands mean what they meant in this version. Before the first call it is the newest one.
  virtual void use_version(std::uint32_t) {}

  // ---- snapshots: the whole state as text, written and read a piece at a time, since a large one takes long

  /// Begins to write down the state as it is now, which may change meanwhile. What it was writing is given
  /// up.
  virtual void begin_saving() = 0;
  /// Appends about so many bytes more. True when nothing is left to be written. Equal states give equal
  /// texts, and valid UTF-8 if all commands were.
  virtual bool save_some(std::string& out, std::size_t bytes) = 0;

  /// What reads such a text while it arrives. It may be made and used in another thread than this.
  virtual std::unique_ptr<raft::snapshot_reader> make_reader() const = 0;
  /// Takes over what a reader of its own has read, in place of the state that it has; what it was writing is
  /// given up. Precondition: the reader has read all, and nothing was wrong.
  virtual void install(raft::snapshot_reader& r) = 0;

  /// Frees a little of what nobody needs any more: all at once would take too long. Called after
  /// each entry, so that equal entries leave equal states.
  virtual void free_some() {}

  /// Equal for equal states, on every platform. Takes time proportional to the state.
  virtual std::uint64_t digest() const = 0;
};

} // namespace troupe
