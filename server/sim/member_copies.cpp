// The fault `copy`: servers start from copies of running members' directories
// (server/docs/design/membership.md).

#include "server/router/state_machine.hpp"
#include "server/sim/server_nodes.hpp"
#include "testkit/cluster/chaos/random_values.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

constexpr std::string_view copy_subnet = "10.99.0.";

/// The copies, and the connections from them to the original cluster.
class staging_cluster {
 public:
  staging_cluster(server_cluster& original, std::uint64_t seed, note_logger log)
      : original_(original), log_(std::move(log)), copies_(original, seed) {}

  void start_copy(replica_id node, std::optional<std::uint64_t> damage) {
    if (!original_.running(node) || !original_.internals().is_alive(node))
      return;
    log_(fmt::format("a {}copy of {} starts", damage ? "damaged " : "", to_string(node)));
    copies_.copy_node(original_, node);
    if (damage)
      copies_.internals().at(node).try_flip_bit(*damage);
    copies_.start(node);
  }
  /// From now on, what a copy sends to a member also reaches the original of that member.
  void connect() {
    copies_.peers().on_frame = [this](replica_id from, replica_id to, const std::string& bytes) {
      frames_.push_back({from, to, bytes});
    };
  }
  void run_for(duration length) {
    check_original();
    copies_.run_for(length);
    for (const auto& frame : std::exchange(frames_, {}))
      if (copies_.internals().is_alive(frame.from) && original_.running(frame.to) &&
          original_.internals().is_alive(frame.to))
        deliver(frame);
  }
  bool has_copies() const {
    return std::ranges::any_of(copies_.ids(),
                               [this](replica_id node) { return copies_.internals().is_alive(node); });
  }

 private:
  struct sent_frame {
    replica_id from, to; ///< nodes
    std::string bytes;
  };

  void stop_copy(replica_id node, std::string_view reason) {
    log_(fmt::format("the copy of {} stops: {}", to_string(node), reason));
    copies_.crash(node);
  }

  /// Stands for the handshake and its probes.
  void deliver(const sent_frame& frame) {
    using guard = cluster::identity_guard;
    const auto& links = original_.peers().links;
    auto& receiver = *links.at(frame.to);
    const auto member = copies_.member_of(frame.from);
    if (!original_.internals().is_alive(frame.from) || original_.member_of(frame.from) != member)
      return stop_copy(frame.from, "its original is down, so it could not be told from a move");
    const auto incumbent = links.at(frame.from)->process();
    const bool answers = !original_.paused(frame.from) && !original_.network().is_cut(frame.from, frame.to) &&
                         !original_.network().is_cut(frame.to, frame.from);
    if (!answers && !receiver.has_heard(incumbent.incarnation, original_.now() - 9s))
      return stop_copy(frame.from, "its original has been silent for too long to be told from a dead one");
    const auto verdict = receiver.guard_of(member).decide(
        {copies_.peers().links.at(frame.from)->process().incarnation, frame.from.value % 2 == 0},
        answers ? guard::findings{.rival = incumbent} : guard::findings{.met_silence = true},
        original_.now());
    if (verdict.outcome == guard::verdict::kind::refused)
      return stop_copy(frame.from, "it has found its original");
    if (verdict.outcome == guard::verdict::kind::pending)
      return;
    if (copies_.running(frame.from) && copies_.core(frame.from).term() > highest_term())
      foreign_term_ = copies_.core(frame.from).term();
    receiver.receive_from_copy(
        member, fmt::format("{}{}:{}", copy_subnet, frame.from.value + 1, site::peer_port), frame.bytes);
  }

  term_number highest_term() const {
    term_number highest;
    for (const auto node : original_.ids())
      if (original_.running(node))
        highest = std::max(highest, original_.core(node).term());
    return highest;
  }

  /// The checkers of every run notice a node that exits, and a write that is lost.
  void check_original() {
    const auto report = [this](const std::string& harm) {
      original_.add_violation("a copy does not harm its original: " + harm);
    };
    if (const auto term = std::exchange(foreign_term_, std::nullopt); term == highest_term())
      report(fmt::format("it has taken term {} from a copy", term->value));
    for (const auto node : original_.ids())
      if (original_.running(node))
        for (const auto& member : original_.state(node).cluster().members())
          if (member.address.starts_with(copy_subnet))
            return report(fmt::format("{} has the address {} of its copy", member.name, member.address));
  }

  server_cluster& original_;
  note_logger log_;
  std::vector<sent_frame> frames_;
  std::optional<term_number> foreign_term_; ///< of a copy that was admitted; the original had not reached it
  server_cluster copies_;
};

} // namespace

task run_copies(server_cluster& original, std::vector<replica_id> nodes, random_source rng, note_logger log) {
  constexpr duration step = 5ms;
  staging_cluster staging(original, rng.below(UINT64_MAX), std::move(log));
  const auto election = original.settings().timeouts.election;
  const auto spacing = uniform(rng, 0ms, rng.bernoulli(0.5) ? step : election);
  const auto connect_at = original.now() + (rng.bernoulli(0.5) ? 0s : std::min<duration>(4 * election, 4s));
  auto next_start = original.now();
  while (original.now() < connect_at + 2s && (!nodes.empty() || staging.has_copies())) {
    if (original.now() >= connect_at)
      staging.connect();
    if (!nodes.empty() && original.now() >= next_start) {
      std::swap(nodes[rng.below(nodes.size())], nodes.back());
      staging.start_copy(nodes.back(),
                         rng.bernoulli(0.1) ? std::optional(rng.below(UINT64_MAX)) : std::nullopt);
      nodes.pop_back();
      next_start = original.now() + spacing;
    }
    co_await delay(original, step);
    staging.run_for(step);
  }
}

} // namespace troupe::testkit::chaos
