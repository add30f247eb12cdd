// The workload for READONLY connections. server_history checks how stale their reads are, but takes the
// server's word for which reads may be stale.

#include "server/sim/workloads.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

constexpr std::string_view count_key = "count", brief_key = "count: brief";

/// Returns nullopt for an error or an aborted transaction. The count is the last value of the reply.
std::optional<std::int64_t> count_in(std::string_view reply) {
  if (reply.empty() || reply.starts_with('-') || reply.starts_with("*-1") || reply.contains("\n-"))
    return std::nullopt;
  return wire::leading_number(reply.starts_with(':') ? reply.substr(1) : wire::last_bulk(reply));
}

/// Increments the count through any node, and sets a key whose expiry delays reads.
task keep_counting(conversation self, const bool& is_done) {
  auto& context = self.context;
  while (!is_done) {
    redis_client client(context.cluster, context.cluster.pick_node(self.rng), select_reserved_database);
    client.send({"SET", brief_key, "1", "PX", std::to_string(1 + self.rng.below(10))});
    const auto replies = co_await client.replies_to({"INCR", count_key});
    context.acknowledged_count = std::max(context.acknowledged_count, count_in(replies.back()).value_or(0));
    co_await delay(context.cluster, uniform(self.rng, 0ms, 300ms));
  }
}

/// A connection, and what it may expect of the count.
class count_reader {
 public:
  explicit count_reader(conversation& self) : self_(self), client_(self.context.cluster, self.node) {
    change_session(select_reserved_database);
    set_mode(true);
    set_watching(self_.rng.bernoulli(0.25));
  }

  redis_client& client() { return client_; }

  void send_read() { expect({"GET", count_key}, is_linearizable()); }
  void send_random_step() {
    switch (self_.rng.below(16)) {
    case 0:
      return set_mode(!is_readonly_);
    case 1:
      return set_mode(true);
    case 2:
      return expect({"INCR", count_key}, true);
    case 3:
      client_.send({"MULTI"});
      client_.send({"GET", count_key});
      is_watching_ = false;
      return expect({"EXEC"}, true);
    case 4:
      return set_watching(!is_watching_);
    case 5:
      return expect({"EVAL_RO", "return redis.call('get', KEYS[1])", "1", count_key}, is_linearizable());
    case 6:
    case 7:
      client_.send({"SET", brief_key, "1", "PX", "1"});
      [[fallthrough]];
    case 8:
      return expect({"MGET", brief_key, count_key}, is_linearizable());
    default:
      return send_read();
    }
  }

  /// Returns false if the connection is not in the state that the reader assumes.
  bool check(const std::vector<std::string>& replies) {
    for (const auto position : std::exchange(session_changes_, {}))
      if (!replies[position].starts_with('+'))
        return false;
    for (const auto& expected : std::exchange(expected_, {})) {
      const auto count = count_in(replies[expected.position]);
      if (!count)
        continue;
      if (*count < latest_)
        report("a connection's reads never go back in time", *count, latest_);
      else if (*count < expected.at_least)
        report("a read sees all previously acknowledged writes", *count, expected.at_least);
      latest_ = *count;
    }
    return true;
  }

 private:
  struct expectation {
    std::size_t position; ///< among the replies
    std::int64_t at_least;
  };

  void set_mode(bool is_readonly) {
    is_readonly_ = is_readonly;
    if (is_readonly || self_.rng.bernoulli(0.7))
      return change_session({is_readonly ? "READONLY" : "READWRITE"});
    is_watching_ = false;
    change_session({"RESET"});
    change_session(select_reserved_database);
  }
  void set_watching(bool is_watching) {
    is_watching_ = is_watching;
    change_session(is_watching ? command{"WATCH", "count: absent"} : command{"UNWATCH"});
  }
  void change_session(const command& request) { session_changes_.push_back(client_.send(request)); }
  void expect(const command& request, bool must_be_current) {
    expected_.push_back({client_.send(request), must_be_current ? self_.context.acknowledged_count : 0});
  }
  bool is_linearizable() const { return !is_readonly_ || is_watching_; }
  void report(std::string_view guarantee, std::int64_t count, std::int64_t at_least) {
    self_.context.fail("{}: r{} read {} from {}, expected at least {}", guarantee, self_.request.number,
                       count, to_string(self_.node), at_least);
  }

  conversation& self_;
  redis_client client_;
  bool is_readonly_ = false;
  bool is_watching_ = false;
  std::int64_t latest_ = 0;
  std::vector<expectation> expected_;
  std::vector<std::size_t> session_changes_; ///< positions among the replies
};

} // namespace

task run_stale_reads(conversation self) {
  auto& cluster = self.context.cluster;
  redis_client admin(cluster, cluster.pick_node(self.rng));
  count_reader reader(self);
  bool is_done = false;
  const random_source writer_rng(self.rng.below(UINT64_MAX), 0);
  const auto writer = keep_counting({self.context, self.request, self.node, writer_rng}, is_done);
  // Some conversations outlast an election timeout. Writes would hold their reads up in a partition.
  const bool only_reads = self.rng.bernoulli(0.3);
  const auto end = cluster.now() + (only_reads ? 2500ms : 200ms);
  while (cluster.now() < end && reader.client().is_connected()) {
    if (self.rng.bernoulli(0.03)) {
      admin.send({"CONFIG", "SET", "stale-reads", self.rng.bernoulli(0.7) ? "yes" : "no"});
      admin.flush();
    }
    for (auto steps = only_reads ? 0 : self.rng.below(6); steps > 0; --steps)
      reader.send_random_step();
    reader.send_read();
    const auto replies = co_await reader.client().replies();
    if (!reader.check(replies))
      break;
    const auto pause = uniform(self.rng, 0ms, only_reads ? 400ms : 50ms);
    co_await delay(cluster, pause);
  }
  is_done = true; // NOLINT(clang-analyzer-deadcode.DeadStores): the writer reads it
  co_await delay(cluster, 100ms).until(writer);
}

} // namespace troupe::testkit::chaos
