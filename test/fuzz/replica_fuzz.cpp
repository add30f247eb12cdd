// Feeds datagrams and clock advances to a complete replica. It must never stop, throw or livelock, and every
// message that it sends must fit the transport.
//
// The input is split into lines. `+N` advances the clock by N milliseconds; any other line is a datagram.

#include "actors/disk/memory_storage.hpp"
#include "actors/replica.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "test/fuzz/fuzz.hpp"
#include "test/fuzz/line_mutator.hpp"
#include "test/support/json_setup.hpp"

#include <charconv>
#include <cstring>
#include <fmt/format.h>
#include <string>
#include <vector>

namespace troupe::test::replica_fuzz {

namespace {

/// More jobs than any single datagram or timer can cause.
constexpr std::size_t max_jobs = 100'000;
constexpr std::size_t max_lines = 64;

class checking_transport : public json::transport {
 public:
  void send(std::string_view message) override {
    require(message.size() <= 65'507, "a message fits the transport");
    require(message.starts_with(R"({"src":"0000","dst":")"), "a message names its sender");
    require(++sent_ < 100'000, "the number of messages is bounded");
  }

 private:
  std::size_t sent_ = 0;
};

class fuzzed_replica {
 public:
  fuzzed_replica() { run(); }

  void feed(std::string_view line) {
    std::uint32_t milliseconds = 0;
    if (line.starts_with('+') &&
        std::from_chars(line.data() + 1, line.data() + line.size(), milliseconds).ec == std::errc{})
      return advance_clock(std::chrono::milliseconds(std::min(milliseconds, 10'000U)));
    replica_.receive(std::string(line));
    run();
  }

 private:
  void run() {
    for (std::size_t jobs = 0; scheduler_.run_one(); ++jobs)
      require(jobs < max_jobs, "the job queue drains");
  }

  void advance_clock(duration interval) {
    auto& loop = scheduler_;
    const auto end = loop.now() + interval;
    for (std::size_t timers = 0; loop.next_timer() <= end; ++timers) {
      require(timers < max_jobs, "the clock advances");
      loop.run_until(std::max(loop.next_timer(), loop.now()));
    }
    loop.run_until(end);
  }

  static actors::replica_setup setup(test::json_setup& endpoint, actors::storage& disk) {
    raft::options raft;
    raft.max_snapshot_bytes = 1 << 20;
    actors::router_options router;
    router.snapshot_after_bytes = 1'000;
    router.max_parked = 8;
    return endpoint.setup(disk,
                          {[](actors::log_level, const std::string&) {},
                           [](const std::string& reason) { require(false, reason.c_str()); }},
                          raft, router);
  }

  checking_transport transport_;
  test::json_setup endpoint_{"0000", {"0001", "0002"}, transport_};
  actors::memory_storage disk_;
  actors::loop_scheduler scheduler_{actors::time_source::virtual_time};
  actors::replica replica_{scheduler_, setup(endpoint_, disk_)};
};

void fuzz(const std::uint8_t* data, std::size_t size) {
  auto rest = test::as_text(data, size);
  fuzzed_replica replica;
  for (std::size_t lines = 0; !rest.empty() && lines < max_lines; ++lines) {
    const auto end = std::min(rest.find('\n'), rest.size());
    replica.feed(rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  replica.feed("+5000");
}

} // namespace

TROUPE_FUZZ_TARGET("replica", fuzz)

// ---- custom mutator

namespace {

std::string from_peer(std::string_view type, std::string_view fields) {
  return fmt::format(R"({{"src":"0001","dst":"0000","leader":"0001","type":"{}",{}}})", type, fields);
}

std::string from_client(std::string_view type, std::string_view fields) {
  return fmt::format(R"({{"src":"00F1","dst":"0000","leader":"FFFF","type":"{}","MID":"1","key":"k"{}}})",
                     type, fields);
}

/// One example per message type.
const std::vector<std::string>& examples() {
  static const std::vector<std::string> list{
      "+1",
      "+100",
      "+2000",
      from_client("get", ""),
      from_client("put", R"(,"value":"v")"),
      from_client("append", R"(,"value":"v")"),
      from_peer("pre_vote_request", R"("term":1,"last_index":0,"last_term":0)"),
      from_peer("pre_vote_reply", R"("term":0,"campaign":1,"granted":true)"),
      from_peer("vote_request", R"("term":1,"last_index":2,"last_term":1,"transfer":true)"),
      from_peer("vote_reply", R"("term":1,"granted":true,"commit":0)"),
      from_peer("append_request", R"("term":1,"sequence":1,"previous_index":0,"previous_term":0,"commit":0,)"
                                  R"("entries":[[1,"no_op"],[1,"put","00F1","1","k","v"]])"),
      from_peer("append_request", R"("term":2,"sequence":1,"previous_index":1,"previous_term":1,"commit":2,)"
                                  R"("entries":[[1,"configuration",["0000","0001"],["0002"]]])"),
      from_peer("append_accepted", R"("term":1,"sequence":1,"match":1)"),
      from_peer("append_rejected", R"("term":1,"sequence":1,"conflict_term":0,"conflict_index":1)"),
      from_peer("commit_notice", R"("term":1,"commit":1)"),
      from_peer("timeout_now", R"("term":1)"),
      from_peer("snapshot_chunk",
                R"("term":1,"sequence":1,"last_index":4,"last_term":1,"voters":["0000","0001"],)"
                R"("learners":["0002"],"offset":0,"data":"eA==","done":false)"),
      from_peer("snapshot_reply", R"("term":1,"sequence":1,"next_offset":1,"match":0)"),
  };
  return list;
}

} // namespace

// Weak, because only libFuzzer builds define it.
extern "C" __attribute__((weak)) std::size_t LLVMFuzzerMutate(std::uint8_t* data, std::size_t size,
                                                              std::size_t max_size);

extern "C" std::size_t LLVMFuzzerCustomMutator(std::uint8_t* data, std::size_t size, std::size_t max_size,
                                               unsigned seed) {
  if (seed % 8 == 0)
    return LLVMFuzzerMutate(data, size, max_size);
  auto text = test::line_mutator(test::as_text(data, size), examples(), seed).mutated();
  text.resize(std::min(text.size(), max_size));
  std::copy(text.begin(), text.end(), data);
  return text.size();
}

} // namespace troupe::test::replica_fuzz
