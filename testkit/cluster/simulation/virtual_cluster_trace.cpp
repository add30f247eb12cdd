// Records the faults and violations of a virtual cluster where they take effect, so that no driver has to.
// docs/internals/trace_format.md has the wording, which the viewer relies on.

#include "testkit/cluster/simulation/virtual_cluster.hpp"
#include "testkit/cluster/simulation/virtual_network.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::testkit {

std::string virtual_cluster::describe_run() const {
  return fmt::format("cluster with seed {}; {}", options_.seed, describe_trace(options_.trace_file));
}

void virtual_cluster::flush_trace() {
  if (trace_file_)
    trace_file_->flush();
}

std::string virtual_cluster::traced_name(replica_id id) const {
  return to_string(is_client(id) || member_of(id) == no_replica ? id : member_of(id));
}

void virtual_cluster::trace_note(std::string_view event, std::string_view text) {
  if (recorder())
    recorder()->record_event(event, "", text, now());
}

void virtual_cluster::trace_event(std::string_view event, const virtual_node& node, std::string_view text) {
  if (recorder())
    recorder()->record_event(event, traced_name(node.id), text, now());
}

/// Includes the log, which earlier records do not tell: it may be a drill's, or have lost writes.
void virtual_cluster::trace_start(const virtual_node& node) {
  if (!recorder())
    return;
  const auto& log = core(node.id).log();
  std::vector<std::string> runs;
  for (auto first = log.first_index(); first <= log.last_index();) {
    const auto term = log.term_at(first).value();
    const auto next = log.last_index_of_term(term).value() + 1;
    runs.push_back(
        fmt::format(R"({{"first":{},"count":{},"term":{}}})", first.value, next - first, term.value));
    first = next;
  }
  recorder()->record_event(
      "start", traced_name(node.id), "", now(),
      fmt::format(R"({{"snapshot":{},"log":[{}]}})", log.base_index().value, fmt::join(runs, ",")));
}

void virtual_cluster::trace_fault(replica_id id, std::string_view text) {
  if (recorder())
    trace_note("fault", fmt::format("{}: {}", traced_name(id), text));
}

void virtual_cluster::trace_condition(const std::string& subject, const std::string& state) {
  if (std::exchange(traced_conditions_[subject], state) != state)
    trace_note("fault", state.empty() ? subject + " ends" : fmt::format("{}: {}", subject, state));
}

void virtual_cluster::trace_conditions(const virtual_node& node) {
  if (!recorder())
    return;
  const auto name = traced_name(node.id);
  const auto& storage = node.storage;
  const bool is_small = storage.disk && storage.disk->capacity() != disk::unlimited_bytes;
  std::vector<std::string_view> stalled;
  for (const auto thread : node.stalled)
    stalled.emplace_back(thread == node_thread::raft     ? "raft"
                         : thread == node_thread::router ? "router"
                                                         : "clients");
  trace_condition("slow disk of " + name, storage.latency > options_.storage_latency
                                              ? fmt::format("{:.3f} ms", 1e3 * in_seconds(storage.latency))
                                              : "");
  trace_condition("small disk of " + name, is_small ? fmt::format("{} bytes", storage.disk->capacity()) : "");
  trace_condition("clock skew of " + name, node.wall_clock_skew.count() != 0
                                               ? fmt::format("{} ms", node.wall_clock_skew.count())
                                               : "");
  trace_condition("stall of " + name, fmt::format("{}", fmt::join(stalled, ", ")));
}

void virtual_cluster::trace_links(virtual_network& links) {
  if (recorder())
    links.on_change([this, &links] {
      const auto name_of = std::bind_front(&virtual_cluster::traced_name, this);
      trace_condition("partition", links.describe_cuts(name_of));
      trace_condition("link quality", links.describe_qualities(name_of));
    });
}

void virtual_cluster::trace_violations(const std::vector<std::string>& found) {
  for (const auto& violation : found)
    if (recorder() && traced_violations_.insert(violation).second)
      recorder()->record_violation("", violation, now());
}

} // namespace troupe::testkit
