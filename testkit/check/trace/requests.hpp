#pragma once
// Turns the records of a run into the requests of its clients. Every tool takes them from here, and the
// causes of their delays from delays.hpp.

#include "testkit/trace/reader.hpp"

#include <unordered_map>

namespace troupe::trace {

/// Client ids are C000 and up.
bool is_client_id(std::string_view id);
/// Whether the record is a message that the network did not drop.
bool is_delivered(const trace_record& record);
/// Whether the record is a network record with a message body.
bool has_body(const trace_record& record);

enum class answer { none, ok, redirected, failed };

/// One sending of a request. Each record is null if the trace does not have it.
struct attempt {
  std::string mid;
  const trace_record* sending = nullptr; ///< the client's `network` record, which only a simulator writes
  const trace_record* receipt = nullptr; ///< in which a replica gets it, or a node's `submitted`
  /// In which the leader's router has last got it from the node at which it was submitted.
  const trace_record* forwarding = nullptr;
  /// In which its own node has got its committed entry, or has passed it to the applier as a read.
  const trace_record* delivery = nullptr;
  const trace_record* reply = nullptr; ///< in which a replica's actor answers it
  /// In which the client gets the answer; null if that was lost. It is `reply`, unless the trace shows more.
  const trace_record* arrival = nullptr;

  trace::answer answer = trace::answer::none;
  /// The result of an `ok`, the leader of a redirect, or the reason for a failure, as in the trace.
  std::string text = {};
  bool has_result = false;   ///< `text` is the state machine's reply, and comparable to values in requests
  bool is_truncated = false; ///< the trace has shortened the reply

  /// The earliest record.
  const trace_record& start() const;
  std::int64_t began_at() const { return start().sent; }
  /// Precondition: it has an `arrival`.
  std::int64_t ended_at() const {
    return arrival->kind == event_kind::network ? arrival->end : arrival->begin;
  }
};

/// A record in which a replica takes a request from its client, with the answer `none`, or answers it.
struct request_step {
  const trace_record* record = nullptr;
  trace::answer answer = trace::answer::none;
};

struct request {
  std::string client; ///< for a node's request, that node
  /// As in the trace. For a foreign replica, it is the message's type, its key and its value.
  std::vector<std::string> command = {};
  std::vector<std::string> keys = {}; ///< of a typed command: the values in its fields
  std::string expected = {};          ///< of a foreign replica's compare-and-set
  std::vector<attempt> attempts = {}; ///< in order, and at least one
  std::vector<request_step> steps = {};

  bool is_typed = false;     ///< `command` is a name and printed fields
  bool is_admin = false;     ///< it is about a node's cluster
  bool is_internal = false;  ///< it is a node's, and has no command. That includes those with `is_admin`
  bool is_of_server = false; ///< it came in the Redis protocol
  bool is_in_other_database = false;
  bool is_stale = false;     ///< it is a node's read with `freshness::stale`
  bool is_truncated = false; ///< the trace has shortened its command
  /// The client has no answer in the trace, but the file that would have it is missing or cut off.
  bool is_reply_untraced = false;

  /// The attempt whose `ok` has reached the client first, or else the last one.
  const attempt& decisive() const;
  /// What the client has got in the end.
  trace::answer outcome() const { return decisive().arrival ? decisive().answer : trace::answer::none; }
  /// Whether it has succeeded, and the trace shows when it was sent.
  bool has_latency() const;
  /// The same for a request that has failed.
  bool has_timed_failure() const;
  std::int64_t began_at() const { return attempts.front().began_at(); }
  /// Precondition of these two: it has an `outcome`.
  std::int64_t ended_at() const { return std::max(decisive().ended_at(), began_at()); }
  std::int64_t latency() const { return ended_at() - began_at(); }
  /// Each once, in order. A course's client gives each attempt a new one.
  std::vector<std::string> mids() const;
};

/// Whether the trace has shortened this string; see actors/trace/content.hpp.
bool is_truncated(std::string_view text);
bool has_truncated_text(const value& node);

/// The requests of a run. It refers to the timeline, which must outlive it.
class request_list {
 public:
  explicit request_list(const timeline& run);

  /// In the order of their first records.
  const std::vector<request>& all() const { return all_; }
  /// Returns null if there is none. MIDs are unique only for each client.
  const request* find(std::string_view client, std::string_view mid) const;
  /// Of those with a command and a latency. Returns null if there is none.
  const request* slowest() const;

 private:
  class collector;
  std::string key_of(std::string_view client, std::string_view mid) const;

  bool has_nodes_;
  std::vector<request> all_;
  std::unordered_map<std::string, std::size_t> positions_;
};

} // namespace troupe::trace
