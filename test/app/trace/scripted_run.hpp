#pragma once
// Writes the trace of five foreign replicas by hand, through the simulator's tracer.

#include "actors/trace/recorder.hpp"
#include "app/sim/runs/run_tracer.hpp"
#include "testkit/trace/reader.hpp"

#include <chrono>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::test {

/// Each step takes a millisecond, and a message is in flight for a tenth of that.
class scripted_run : private trace::sink {
 public:
  static constexpr int client = 0xC001;
  static constexpr int other_client = 0xC002;

  explicit scripted_run(bool has_bodies = true) : tracer(&recorder_, has_bodies) {
    for (int replica = 0; replica < 5; ++replica)
      tracer.record_note("start", id(replica), "", now);
  }

  static replica_id id(int number) { return {static_cast<std::uint16_t>(number)}; }

  void send_bytes(int from, int to, std::string_view bytes, std::string_view outcome = "sent",
                  std::string_view role = "") {
    const trace::context_scope scope({});
    step();
    tracer.record_message(
        {id(from), id(to), bytes, outcome, now, outcome == "sent" ? now + delay : never, role});
  }

  /// Sends a message of the course. Only the type `append` is recognized.
  /// @param members  JSON, without braces
  void send(int from, int to, std::string_view type, std::string_view members,
            std::string_view outcome = "sent") {
    send_bytes(from, to,
               fmt::format(R"({{"src":"{}","dst":"{}","type":"{}",{}}})", to_string(id(from)),
                           to_string(id(to)), type, members),
               outcome, type == "append" ? type : "");
  }

  /// Sends a message of Maelstrom.
  void send_body(int from, int to, std::string_view members, std::string_view outcome = "sent") {
    send_bytes(from, to, fmt::format(R"({{"src":"n{}","dest":"n{}","body":{{{}}}}})", from, to, members),
               outcome);
  }

  /// A leader sends one entry, or a heartbeat if `value` is empty.
  void append(int leader, int term, std::initializer_list<int> peers, std::string_view value = "",
              std::string_view outcome = "sent") {
    for (const int peer : peers)
      send(leader, peer, "append",
           fmt::format(R"("leader":"{}","term":{},"entries":["{}"])", to_string(id(leader)), term, value),
           outcome);
  }

  void put(int replica, std::string_view mid, std::string_view value, int from = client) {
    send(from, replica, "put", fmt::format(R"("MID":"{}","key":"k","value":"{}")", mid, value));
  }
  void reply(int replica, std::string_view mid, std::string_view type = "ok", int to = client) {
    send(replica, to, type, fmt::format(R"("MID":"{}")", mid));
  }
  /// A get with its reply.
  void get(int replica, std::string_view mid, std::string_view result) {
    send(client, replica, "get", fmt::format(R"("MID":"{}","key":"k")", mid));
    send(replica, client, "ok", fmt::format(R"("MID":"{}","value":"{}")", mid, result));
  }

  void note(std::string_view event, int replica, std::string_view text = "") {
    step();
    tracer.record_note(event, id(replica), text, now);
  }
  void fault(std::string_view text) { note("fault", no_replica.value, text); }
  void fail(std::string_view text, const std::string& mid = "", int replica = no_replica.value) {
    step();
    tracer.record_violation(id(replica), text, now, mid);
  }

  trace::timeline timeline() const {
    std::vector<trace::recording> files{trace::read(lines_)};
    REQUIRE(files.back().parse_error == "");
    return trace::timeline(std::move(files));
  }

  instant now;
  duration delay = std::chrono::microseconds(100);

 private:
  void step() { now = now + std::chrono::milliseconds(1); }
  void write(std::string_view records) override { lines_ += trace::print(records); }

  std::string lines_ = format(trace::header{"0", "virtual", "test", 1, "", "", 5});
  trace::recorder recorder_{*this};

 public:
  sim::run_tracer tracer;
};

} // namespace troupe::test
