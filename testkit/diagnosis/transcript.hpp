#pragma once
// A run as the network saw it, before anything is known about the replicas' protocol. All times count from
// the start of the run.

#include "testkit/diagnosis/message_body.hpp"

#include <deque>
#include <functional>
#include <memory>

namespace troupe::diagnosis {

/// One copy of a message. A broadcast has one for each receiver.
struct message {
  bool is_delivered() const { return arrival != never; }

  std::uint64_t serial = 0; ///< in the order of sending; copies share it
  replica_id from;
  replica_id to;
  instant sent;
  instant arrival = never;  ///< the receiver cannot have read it earlier, but may have much later
  std::string_view outcome; ///< see trace::network_event::outcome
  std::string_view bytes;
  std::shared_ptr<const message_body> body{}; ///< the transcript sets it for messages between replicas
};

/// Something that happened to a replica's process.
struct process_event {
  enum class kind { start, crash, pause, resume } what;
  replica_id replica;
  instant at;
};

/// An exit that the simulator has not caused, or an exception that has ended a thread.
struct crash_event {
  replica_id replica;
  instant at;
  std::string reason;              ///< such as "exited with status 1"; empty if the process goes on
  std::vector<std::string> output; ///< the lines on its standard error that may describe it
};

/// One transmission of a client's request.
struct attempt {
  enum class answer { none, ok, redirect, fail };

  message request;
  std::string mid;
  answer result = answer::none;
  message reply{};                ///< the first one, unless `result` is `none`
  replica_id leader = no_replica; ///< as the reply names it
  /// A reply that the request's receiver has addressed to a replica, and not to the client.
  std::optional<message> misaddressed_reply{};
};

/// A client's request, with the retries that followed its rejections at once.
struct operation {
  instant first_sent() const { return attempts.front().request.sent; }
  /// The reply that has completed it, or null.
  const message* ok() const;

  bool is_put = false; ///< also for a cas
  std::string key;
  std::string value; ///< written or returned; empty for a key that was not found
  std::vector<attempt> attempts{};
  std::vector<message> duplicate_replies{};
  bool is_comparison = false; ///< see checked_run::wrong_comparison
};

/// Ends the recognition or the analysis of a transcript; see `transcript::must_stop`.
struct interrupted : std::exception {};

class transcript {
 public:
  /// @param messages  in any order; their bytes must outlive the transcript
  /// @param events  in the order of time
  transcript(std::size_t replica_count, std::vector<message> messages, std::vector<process_event> events);
  transcript(transcript&&) noexcept = default; ///< a copy would refer to the original's operations

  std::size_t majority() const { return replicas / 2 + 1; }
  /// Whether the replica is neither dead nor paused at that time.
  bool is_running(replica_id replica, instant time) const;
  bool has_restarted(replica_id replica, instant from, instant until) const;
  /// When a replica was first started again; `never` if none was.
  instant first_restart() const;
  std::vector<replica_id> replica_ids() const;
  /// The length of the period, without the replica's pauses.
  duration time_awake(replica_id replica, instant from, instant until) const;
  /// The put that has written this value, if it is one of `puts`.
  std::optional<put_index> put_of(std::string_view value) const;

  std::size_t replicas;
  std::vector<message> peer_messages; ///< in the order of sending, without those to the sender itself
  std::deque<operation> operations;   ///< in the order of their first attempts
  /// The puts that can be followed through the messages, because their values are long and unique.
  std::vector<const operation*> puts;
  std::vector<crash_event> crashes; ///< in the order of time; the creator adds them
  /// If set, it is asked often while the transcript is read. True makes the reader throw `interrupted`.
  std::function<bool()> must_stop;

 private:
  void collect_words();

  std::vector<process_event> events_;
  client_words words_;
};

} // namespace troupe::diagnosis
