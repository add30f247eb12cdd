#pragma once
// The trace file and the trace buffer of a `troupe::node`.

#include "actors/node/applier/node_members.hpp"
#include "actors/node/process/options_check.hpp"
#include "actors/runtime/host.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/state_machine.hpp"

namespace troupe::actors {

/// The file is created when the node has its id. Until then it has no actors, and so nothing to record.
///
/// A trace is only an aid. If its file fails or cannot keep up, it ends, and the node goes on.
class node_trace final : trace::sink {
 public:
  /// @param options  must outlive this object. Its trace path may be empty
  /// @param buffer_bytes  0 for no buffer
  /// @param machine  in its initial state
  /// @param log  called on any thread
  /// @throws std::runtime_error if no file can be created there
  node_trace(const checked_options& options, std::size_t buffer_bytes, state_machine& machine,
             decltype(host::log) log);

  /// Creates the file. Returns null if that fails, and there is no buffer.
  trace::recorder* open(const disk::log_identity& member);
  /// Records the names of the members that are new.
  void name_members(const node_members& members);
  void record_change(const std::string& line);
  /// Implements `node::save_trace`, on any thread. Precondition: there is a buffer.
  void save(const std::string& path);
  /// Records that the node has stopped, so that no tool shows it as leading, and records nothing later.
  void record_exit(const std::string& reason);
  /// Waits briefly until the records so far are in the file.
  void flush() override;
  /// Completes the file. Call when the actors have exited.
  void finish();

 private:
  void write(std::string_view records) override;
  void name_member(replica_id id, const std::string& name);
  void stop(const std::string& reason);

  const checked_options& options_;
  decltype(host::log) log_;
  std::string_view machine_note_; ///< empty for an empty key-value store
  std::string id_;
  std::unique_ptr<trace::file_sink> file_;
  std::optional<trace::ring_sink> buffer_;
  bool is_ending_ = false;
  std::mutex mutex_; ///< guards the changes of the next three against `save`
  trace::header header_;
  std::map<replica_id, std::string> names_;
  std::optional<trace::recorder> recorder_;
  std::atomic<bool> has_stopped_ = false; ///< the file gets no further record
};

} // namespace troupe::actors
