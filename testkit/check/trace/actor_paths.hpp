#pragma once
// Follows what a client does through a user's own actors, to the log and back.

#include "testkit/trace/reader.hpp"

#include <deque>
#include <unordered_map>

namespace troupe::trace {

/// A command that a user's actor has given to its node.
struct submission {
  std::string mid;
  const trace_record* call = nullptr;    ///< in which the node's handle gets the command
  const trace_record* sending = nullptr; ///< the `network` record, or without one the router's `submitted`
  /// The record in which a node's actor has got the client's message that has led to it; null if none has.
  const trace_record* client_request = nullptr;
  const trace_record* answer = nullptr; ///< in which an actor gets the node's reply; null if none does
  const trace_record* commit = nullptr; ///< the first with its committed entry; null if there is none
  std::uint64_t index = 0;              ///< of that entry
  /// The last one before it with the same client's request and the same command; null if it is no retry.
  const submission* repeats = nullptr;
};

struct path_step {
  const trace_record* record = nullptr;
  const trace_record* previous = nullptr; ///< the step that has led to it; null if none has
  const submission* submitted = nullptr;  ///< of which `record` is the `sending` or the `commit`
  bool is_borrowed = false;               ///< it belongs to another path, but has led to a step of this one
};

/// What one client's actor has handled, and what that has led to until the next client's actor. Work that no
/// client has caused, such as a watcher's, forms paths too. The steps are in order, and there is at least
/// one.
using actor_path = std::vector<path_step>;

/// The paths of a run. A path goes directly from a submission to its reply, because the causes between them
/// may lead to another request of the same batch. It refers to the timeline, which must outlive it.
class actor_paths {
 public:
  explicit actor_paths(const timeline& run);
  actor_paths(const actor_paths&) = delete;
  actor_paths& operator=(const actor_paths&) = delete;

  const std::vector<actor_path>& all() const { return paths_; }
  /// The path of an `actor` record, of a violation that it has caused, or of a record with a MID. Returns
  /// null if there is none.
  const actor_path* find(const trace_record& record) const;
  /// The submission with this MID, or else the first `actor` record with it. Returns null if there is none.
  const trace_record* first_record_of(std::string_view mid) const;

  /// The retries that were committed, although an earlier attempt was committed too.
  std::vector<const submission*> duplicates() const;

 private:
  /// Where a record is, and the client's request that has led to it.
  struct place {
    std::size_t path = 0;
    path_step step;
    const trace_record* client_request = nullptr;
  };

  const place* place_of(const trace_record* record) const;
  void add_handling(const trace_record& record);
  void add_submission(const trace_record& record);
  void add(const place& next);
  void add_commits();

  const timeline& run_;
  std::vector<actor_path> paths_;
  std::deque<submission> submissions_;
  std::unordered_map<const trace_record*, place> places_;
  std::unordered_map<std::string_view, submission*> by_mid_;
  std::unordered_map<std::string_view, const trace_record*> first_replies_; ///< by MID
  /// The path of each client's actor, by its machine and name.
  std::map<std::pair<std::string_view, std::string_view>, std::size_t> clients_;
  /// The last submission, by the client's request and the command.
  std::map<std::pair<const trace_record*, std::string_view>, const submission*> latest_;
};

/// Says what happens in a step that has `submitted`, such as `M7 is committed as entry 12`.
std::string describe_submission(const path_step& step);
/// Says which entries one of the `duplicates` has, and how the earlier attempt has ended.
std::string describe_duplicate(const submission& retry);

} // namespace troupe::trace
