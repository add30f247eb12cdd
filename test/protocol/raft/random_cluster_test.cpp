// Randomized simulation of Raft cores under message loss, duplication, delay and reordering, crashes, pauses,
// disk stalls, clock drift and membership changes. Every step checks the properties of figure 3, that no read
// is stale, and that every commit gets a reply. After healing, all entries must commit. A second test runs
// with the options of the server, and with what its host reports.
//
// TROUPE_SEEDS: number of seeds (default 120). TROUPE_SEED: first seed. TROUPE_SIZE: only this cluster size.

#include "test/support/core_cluster.hpp"
#include "test/support/filter.hpp"
#include "test/support/seeds.hpp"

#include <fmt/format.h>

#include <cstdlib>

namespace troupe::test::random_cluster_test {

using raft::configuration;

namespace {

std::uint64_t from_environment(const char* name, std::uint64_t fallback) {
  const auto* text = std::getenv(name);
  return text ? std::strtoull(text, nullptr, 10) : fallback;
}

struct totals {
  std::size_t committed = 0;
  std::size_t terms = 0;
  std::size_t reads = 0;
  std::size_t changes = 0;
  std::size_t replies = 0;
  std::size_t late_messages = 0; ///< by two terms or more
};

class fault_simulation {
 public:
  fault_simulation(std::uint64_t seed, std::size_t size, bool is_server)
      : rng_(seed ^ 0x5701), is_server_(is_server), cluster_(size, random_options(), seed), size_(size),
        loss_rate_(with_probability(0.5) ? 0.0 : 0.2), changes_membership_(with_probability(0.5)) {
    for (std::size_t i = 0; i < size; ++i) {
      // The drift that the lease tolerates: 900 ms on any clock must end before 1000 ms on any other.
      cluster_[i].clock_rate = 950 + static_cast<std::int64_t>(rng_() % 101);
      cluster_[i].clock_offset = duration(rng_() % 1'000'000'000);
      cluster_.restart(i);
    }
    cluster_.should_drop = [this](const auto& message) {
      if (with_probability(0.01) || std::holds_alternative<timeout_now>(message.message))
        late_copies_.push_back(message);
      return with_probability(loss_rate_) || cut_links_.contains({message.from, message.to});
    };
    cluster_.should_duplicate = [this](const auto&) { return with_probability(0.1); };
    cluster_.delay = [this] {
      const auto longest = with_probability(0.05) ? 300'000'000U : 5'000'000U;
      return duration(1 + rng_() % longest);
    };
  }

  void run_with_faults(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      cluster_.run_for(duration(rng_() % 200'000'000));
      inject_faults();
      deliver_late_copy();
      if (is_server_)
        act_as_host(rng_() % size_);
      for (std::size_t node = 0; node < size_; ++node)
        if (cluster_[node].up && !cluster_[node].paused &&
            cluster_.core(node).role() == raft::role_kind::leader)
          run_workload(node);
    }
  }

  /// Heals all faults, and checks that the cluster converges.
  void heal_and_check() {
    cut_links_.clear();
    loss_rate_ = 0;
    for (std::size_t i = 0; i < size_; ++i) {
      cluster_[i].stalled = cluster_[i].paused = false;
      cluster_[i].up ? cluster_.persist(i) : cluster_.restart(i);
      if (is_server_) // fit, and never late with its next report
        cluster_.step(i, raft::apply_progress{cluster_[i].applied_index, 1h, voters(size_).voters});
    }
    // A replica that missed its removal may briefly remain a stale leader.
    cluster_.run_for(3s * cluster_.core(0).settings().max_timeout_scale);
    const auto leader = cluster_.elect();
    cluster_.step(leader, raft::propose{{make_put("the last one")}});
    const auto has_converged = [&] {
      const auto current_leader = cluster_.leader();
      if (!current_leader)
        return false;
      const auto& config = cluster_.core(*current_leader).active_configuration();
      for (std::size_t i = 0; i < size_; ++i)
        if ((config.is_voter(id_of(i)) || config.is_learner(id_of(i))) &&
            cluster_.core(i).commit_index() < cluster_.core(*current_leader).log().last_index())
          return false;
      return cluster_[*current_leader].replied_index == cluster_.core(*current_leader).log().last_index();
    };
    CHECK(cluster_.run_until(has_converged, 20s));
    cluster_.run_for(3s);
    for (std::size_t i = 0; i < size_; ++i) {
      CHECK_MESSAGE(cluster_[i].pending_reads.empty(), "reads are still pending");
      const auto difference = raft::invariant_checker::compare_logs(cluster_.core(0), cluster_.core(i));
      CHECK_MESSAGE(!difference, difference.value_or(""));
    }
  }

  void add_to(totals& stats) {
    stats.committed += cluster_.checker().committed().size();
    stats.terms += cluster_.checker().leaders().size();
    stats.changes += changes_;
    stats.late_messages += late_messages_;
    for (std::size_t i = 0; i < size_; ++i) {
      stats.reads += cluster_[i].reads.size();
      stats.replies += cluster_[i].replied.size();
    }
  }

 private:
  bool with_probability(double probability) {
    return static_cast<double>(rng_() >> 11) * 0x1.0p-53 < probability;
  }

  raft::options random_options() {
    auto opts = is_server_ ? server_like_options() : raft::options();
    opts.max_inflight_messages = with_probability(0.5) ? 8 : 2;
    opts.lease = with_probability(0.3) || is_server_ ? 0ms : 900ms;
    opts.commit_notice_delay = with_probability(0.3) ? 0ms : 80ms;
    if (with_probability(0.5))
      opts.max_append_bytes = 1'024;
    if (with_probability(0.5))
      opts.max_cached_bytes = with_probability(0.5) ? 0 : 4'000;
    return opts;
  }

  void inject_faults() {
    const auto index = rng_() % size_;
    auto& replica = cluster_[index];
    if (!replica.up && with_probability(0.3))
      cluster_.restart(index);
    else if (replica.up && with_probability(0.05))
      cluster_.crash(index);
    if (with_probability(replica.stalled ? 0.3 : 0.03))
      replica.stalled = !replica.stalled;
    if (replica.up && with_probability(replica.paused ? 0.3 : 0.05))
      replica.paused = !replica.paused;
    if (with_probability(0.1))
      cut_links_.insert({id_of(index), id_of(rng_() % size_)});
    if (with_probability(0.1))
      cut_links_.clear();
  }

  void deliver_late_copy() {
    if (late_copies_.empty())
      return;
    auto copy = late_copies_[rng_() % late_copies_.size()];
    const auto term = std::visit([](const auto& message) { return message.term; }, copy.message);
    late_messages_ += cluster_.core(copy.to.value).term() > term + 1 ? 1 : 0;
    cluster_.network.push_back(std::move(copy));
  }

  /// Reports a replica's progress, fitness and connections, and begins a read there.
  void act_as_host(std::size_t node) {
    if (!cluster_[node].up || cluster_[node].paused)
      return;
    const auto peer = id_of(rng_() % size_);
    const bool is_unfit = with_probability(0.2);
    cluster_.step(node, raft::apply_progress{
                            cluster_[node].applied_index, 1s, voters(size_).voters,
                            raft::leader_fitness{is_unfit, is_unfit && with_probability(0.2), {peer}}});
    if (peer != id_of(node) && (!cluster_[peer.value].up || with_probability(0.1)))
      cluster_.step(node, raft::connection_closed{peer});
    forwarded_.push_back(cluster_.forward_read(node, ++last_read_id_));
  }

  void run_workload(std::size_t leader) {
    cluster_.step(leader, raft::propose{{make_put(fmt::format("v{}", ++proposed_))}});
    if (with_probability(0.1)) // switches between the two kinds of ReadIndex round
      cluster_.step(leader, raft::apply_progress{{}, {}, voters(with_probability(0.7) ? size_ : 1).voters});
    cluster_.step(leader, raft::read_index{{++last_read_id_}, std::exchange(forwarded_, {})});
    if (is_server_ && with_probability(0.5))
      cluster_.step(leader, raft::renew_lease{++last_read_id_});
    if (with_probability(0.05)) // a burst that takes several appends
      for (int i = 0; i < 40; ++i)
        cluster_.step(leader, raft::propose{{make_put(fmt::format("v{}", ++proposed_), "c",
                                                      is_server_ ? 1'000 : 100)}});
    if (with_probability(0.02))
      cluster_.step(leader, raft::transfer_leadership{id_of(rng_() % size_)});
    const auto& core = cluster_.core(leader);
    if (with_probability(0.02) && core.commit_index() > core.log().base_index())
      cluster_.step(leader,
                    raft::compact{core.commit_index(),
                                  raft::make_snapshot_data(std::string(rng_() % 20'000, 's')), rng_() % 3});
    if (changes_membership_ && with_probability(0.05)) {
      const auto output = cluster_.step(
          leader, raft::reconfigure{randomly_changed(cluster_.core(leader).active_configuration())});
      changes_ += output.input_error ? 0 : 1;
    }
  }

  /// Makes a random replica a voter, a learner or a non-member.
  configuration randomly_changed(configuration config) {
    const auto id = id_of(rng_() % size_);
    std::erase(config.voters, id);
    std::erase(config.learners, id);
    if (with_probability(0.6))
      config.voters.push_back(id);
    else if (with_probability(0.5))
      config.learners.push_back(id);
    std::sort(config.voters.begin(), config.voters.end());
    std::sort(config.learners.begin(), config.learners.end());
    return config;
  }

  std::mt19937_64 rng_;
  bool is_server_;
  core_cluster cluster_;
  std::vector<core_cluster::in_flight> late_copies_;
  std::vector<raft::forwarded_read> forwarded_;
  std::size_t late_messages_ = 0;
  std::size_t size_;
  double loss_rate_;
  bool changes_membership_;
  std::set<std::pair<replica_id, replica_id>> cut_links_;
  std::uint64_t proposed_ = 0;
  std::uint64_t last_read_id_ = 0;
  std::size_t changes_ = 0;
};

void run_seeds(bool is_server) {
  const auto first = from_environment("TROUPE_SEED", 1);
  const auto wanted = test::seed_count(std::getenv("TROUPE_SEED") ? 1 : 120);
  // A run with the server's options takes longer, so it gets a fifth of many seeds.
  const auto seeds = is_server && wanted >= 20 ? wanted / 5 : wanted;
  const auto only_size = from_environment("TROUPE_SIZE", 0);
  const auto* options = doctest::getContextOptions();
  totals stats;
  for (auto seed = first; seed < first + seeds; ++seed)
    for (const std::size_t size : {1U, 2U, 3U, 4U, 5U, 7U}) {
      if (only_size != 0 && only_size != size)
        continue;
      INFO("seed ", seed, ", size ", size);
      const auto replay = fmt::format("TROUPE_SEED={} TROUPE_SIZE={} {} -tc=\"{}\"", seed, size,
                                      options->binary_name.c_str(), current_test_filter());
      INFO("replay: ", replay);
      fault_simulation simulation(seed, size, is_server);
      simulation.run_with_faults(400);
      simulation.heal_and_check();
      simulation.add_to(stats);
    }
  MESSAGE(stats.committed, " entries committed in ", stats.terms, " terms, ", stats.replies, " replies, ",
          stats.reads, " reads, ", stats.changes, " membership changes");
  if (only_size != 0)
    return;
  // The runs prove nothing unless they make progress despite the faults.
  CHECK(stats.committed > 150 * seeds);
  CHECK(stats.reads > 150 * seeds);
  CHECK(stats.terms > 15 * seeds);
  CHECK(stats.changes > seeds);
  CHECK(stats.late_messages > 50 * seeds);
}

} // namespace

TEST_CASE("replicas stay consistent under random faults and recover after healing") { run_seeds(false); }
TEST_CASE("replicas with the server's options stay consistent under random faults, and recover") {
  run_seeds(true);
}

} // namespace troupe::test::random_cluster_test
