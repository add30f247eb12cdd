#pragma once
// What happened in a run of processes, kept as it was seen. Recording costs only a copy, so it does not
// disturb a run on real time, and every run can have one in case it fails.

#include "actors/trace/recorder.hpp"
#include "app/sim/system/child_process.hpp"
#include "testkit/course/simulation.hpp"
#include "testkit/diagnosis/finding.hpp"
#include "testkit/diagnosis/protocol.hpp"

#include <deque>
#include <iosfwd>
#include <optional>
#include <string>
#include <vector>

namespace troupe::sim {

/// Memory is bounded: the oldest messages, or the oldest output, make room for new ones.
class run_recording {
 public:
  explicit run_recording(instant start) : start_(start) {}
  instant start() const { return start_; }

  /// @param outcome  see trace::network_event::outcome; must have static storage duration
  void add_message(const course::deliver& message, std::string_view outcome, instant arrival = never);
  /// @param event  see run_tracer::record_note; must have static storage duration
  void add_note(std::string_view event, replica_id replica, std::string text, instant at);
  void add_output(replica_id replica, output_stream stream, std::string line, instant at);
  /// @param reason  of an exit that the simulator has not caused; empty if the last output tells of a dead
  /// thread
  void add_crash(replica_id replica, std::string reason, instant at);

  /// Keeps only the first attempts and the last of each request, and the messages with these serials.
  void shorten_retry_loops(const std::set<std::uint64_t>& kept);
  /// Keeps only the output around these moments.
  void shorten_output(const std::vector<instant>& moments);
  /// A sentence about what those two have removed; empty if that is nothing.
  std::string describe_omissions() const;

  /// Writes everything in the order of time, then the failure, and ends the trace.
  /// Returns the id of each cited message's record. The first is the cause of a failure that is a broken
  /// rule.
  std::vector<std::uint64_t> write_trace(trace::recorder& recorder, const diagnosis::protocol& known,
                                         const std::optional<course::failure>& failure, instant end,
                                         const std::vector<diagnosis::evidence_item>& evidence = {}) const;
  /// The result refers to this recording.
  diagnosis::transcript to_transcript(std::size_t replicas) const;
  bool has_all_messages() const { return messages_.dropped == 0 && notes_.dropped == 0; }
  /// Whether the other recording's messages between replicas are the first of this one, at the same times.
  bool begins_like(const run_recording& other) const;
  /// Writes the output of all replicas, each line with its time and replica.
  void write_output(std::ostream& out) const;
  bool has_output() const { return !output_.entries.empty(); }
  /// The replica's last lines on this stream, at most `count`, oldest first.
  std::vector<std::string> last_output(replica_id replica, output_stream stream, std::size_t count) const;
  /// The last message from one replica to another; empty if there is none.
  std::string_view last_peer_message() const;

 private:
  struct entry {
    std::uint64_t number = 0; ///< orders entries with the same time
    instant at;
    std::string_view label; ///< the outcome of a message, or the event of a note
    replica_id from;
    std::string text;
    std::optional<replica_id> to{}; ///< only a message has one
    instant arrival = never;
    output_stream stream = {};
    std::uint64_t serial = 0; ///< of a message
  };
  struct bounded_list {
    std::size_t max_bytes = 0;
    std::deque<entry> entries{};
    std::size_t bytes = 0;
    std::uint64_t dropped = 0;
  };
  void add(bounded_list& list, entry item);
  std::vector<std::string> error_output_of(const entry& crash) const;

  instant start_;
  std::uint64_t count_ = 0;
  bounded_list messages_{std::size_t{256} << 20U};
  bounded_list notes_{std::size_t{16} << 20U};
  bounded_list output_{std::size_t{128} << 20U};
  std::vector<entry> crashes_;
  std::size_t omitted_retries_ = 0;
  std::size_t omitted_lines_ = 0;
};

} // namespace troupe::sim
