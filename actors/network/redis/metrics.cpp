#include "actors/network/redis/metrics.hpp"

#include "actors/network/redis/connection.hpp"
#include "store/commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>

namespace troupe::redis {

namespace {

/// Writes one metric family: the HELP and TYPE lines, then a sample per call.
class metric {
 public:
  metric(std::string& out, std::string_view type, std::string_view name, std::string_view help)
      : out_(out), name_(name) {
    fmt::format_to(std::back_inserter(out_), "# HELP troupe_{0} {1}\n# TYPE troupe_{0} {2}\n", name, help,
                   type);
  }

  template <class Value>
  const metric& operator()(const Value& value) const {
    fmt::format_to(std::back_inserter(out_), "troupe_{} {}\n", name_, value);
    return *this;
  }
  template <class Value>
  const metric& operator()(std::string_view label, std::string_view labelled, const Value& value) const {
    fmt::format_to(std::back_inserter(out_), "troupe_{}{{{}=\"{}\"}} {}\n", name_, label, escaped(labelled),
                   value);
    return *this;
  }
  void operator()(const histogram& h) const {
    constexpr unsigned first = 4; // 16 us
    for (auto e = first; e < histogram::most_exponent; ++e)
      fmt::format_to(std::back_inserter(out_), "troupe_{}_bucket{{le=\"{}\"}} {}\n", name_,
                     in_seconds(std::chrono::microseconds(std::int64_t{1} << e)), h.count_below(e));
    fmt::format_to(std::back_inserter(out_),
                   "troupe_{0}_bucket{{le=\"+Inf\"}} {1}\ntroupe_{0}_sum {2}\ntroupe_{0}_count {1}\n", name_,
                   h.count(), in_seconds(h.sum()));
  }

 private:
  static std::string escaped(std::string_view text) {
    std::string out;
    for (const char c : text) {
      if (c == '"' || c == '\\')
        out += '\\';
      out += c;
    }
    return out;
  }

  std::string& out_;
  std::string_view name_;
};

class sheet {
 public:
  metric counter(std::string_view name, std::string_view help) { return {text, "counter", name, help}; }
  metric gauge(std::string_view name, std::string_view help) { return {text, "gauge", name, help}; }
  metric delays(std::string_view name, std::string_view help) { return {text, "histogram", name, help}; }
  std::string text;
};

void add_process(sheet& to, server& s, const facts& f) {
  to.gauge("start_time_seconds", "Start time of the process since the Unix epoch.")(in_seconds(s.started()));
  to.counter("cpu_seconds_total",
             "Total user and system CPU time.")(f.cpu_seconds_system + f.cpu_seconds_user);
  to.gauge("resident_memory_bytes", "Resident memory size.")(f.resident_memory);
  to.gauge("data_memory_bytes", "Memory used by the dataset.")(f.used_memory);
  to.gauge("data_memory_limit_bytes", "The maxmemory setting; 0 means unlimited.")(s.settings().max_memory);
  const auto keys = to.gauge("keys", "Number of keys per database.");
  for (std::size_t n = 0; n < f.keyspace.size(); ++n)
    if (n == 0 || f.keyspace[n].keys > 0)
      keys("db", std::to_string(n), f.keyspace[n].keys);
}

void add_clients(sheet& to, server& s) {
  const auto& n = s.statistics();
  to.gauge("connected_clients", "Number of client connections.")(s.connections().size());
  to.gauge("client_memory_bytes", "Memory used by client input and output buffers.")(s.held_bytes());
  to.counter("connections_total", "Total client connections received.")(n.connections);
  to.counter("rejected_connections_total", "Total client connections rejected.")(n.refused_connections);
  to.counter("received_bytes_total", "Total bytes received from clients.")(n.input_bytes);
  to.counter("sent_bytes_total", "Total bytes sent to clients.")(n.output_bytes);
  to.delays("request_duration_seconds", "Command latency, from arrival to reply.")(s.delays());
}

void add_commands(sheet& to, server& s) {
  const auto add = [&](const metric& m, auto&& value_of) {
    for (const auto* c : s.commands().all())
      if (c->statistics.calls + c->statistics.rejected > 0)
        m("command", kv::shown_name(c->info()), value_of(c->statistics));
  };
  add(to.counter("commands_total", "Total commands processed."), [](const auto& n) { return n.calls; });
  add(to.counter("command_seconds_total", "Total command latency, from arrival to reply."),
      [](const auto& n) { return in_seconds(n.time); });
  add(to.counter("failed_commands_total", "Total commands that failed or were rejected."),
      [](const auto& n) { return n.failed + n.rejected; });
}

void add_cluster(sheet& to, const cluster_facts& c) {
  const auto each = [&](const metric& m, auto&& value_of) {
    for (const auto& member : c.members)
      m("node", member.name, value_of(member));
  };
  to.gauge("term", "The current Raft term.")(c.term);
  to.gauge("applied_index", "Index of the last log entry applied on this node.")(c.applied);
  each(to.gauge("is_leader", "Whether the node is the leader."),
       [](const auto& m) { return m.leads ? 1 : 0; });
  each(to.gauge("is_voter", "Whether the node is a voter."),
       [](const auto& m) { return m.role == "voter" ? 1 : 0; });
  each(to.gauge("peer_up", "Whether the node is reachable from this node."),
       [](const auto& m) { return m.is_heard ? 1 : 0; });
  each(to.gauge("is_stalled", "Whether the node is reachable, but lags and makes no progress."),
       [](const auto& member) { return member.is_stalled ? 1 : 0; });
  each(to.gauge("checksum_mismatch", "Whether the node's last TROUPE CHECKSUM differed from this node's."),
       [](const auto& m) { return m.has_same_data.value_or(true) ? 0 : 1; });
  each(to.gauge("lag_entries",
                "Estimated number of applied entries by which the node trails the most advanced node."),
       [](const auto& m) { return m.behind; });
}

void add_links(sheet& to, const cluster_facts& c) {
  const auto each = [&](const metric& m, auto&& value_of) {
    for (const auto& member : c.members)
      if (member.id != c.id)
        m("node", member.name, value_of(member.traffic));
  };
  each(to.counter("peer_sent_messages_total", "Total messages sent to the peer."),
       [](const auto& t) { return t.sent_messages; });
  each(to.counter("peer_sent_bytes_total", "Total bytes sent to the peer."),
       [](const auto& t) { return t.sent_bytes; });
  each(to.counter("peer_dropped_messages_total",
                  "Total messages dropped because the peer was disconnected or its queue was full."),
       [](const auto& t) { return t.dropped_messages; });
  each(to.counter("peer_received_messages_total", "Total messages received from the peer."),
       [](const auto& t) { return t.received_messages; });
  each(to.counter("peer_received_bytes_total", "Total bytes received from the peer."),
       [](const auto& t) { return t.received_bytes; });
  const auto trips =
      to.gauge("peer_round_trip_seconds", "Latest round-trip time to the peer, including queueing.");
  for (const auto& member : c.members)
    if (member.traffic.round_trip > duration(0))
      trips("node", member.name, in_seconds(member.traffic.round_trip));
}

void add_log(sheet& to, const cluster_facts& c) {
  to.delays("write_duration_seconds", "Write latency, from arrival until applied on this node.")(c.writes);
  to.delays("apply_duration_seconds", "Time to apply a batch of committed entries.")(c.applying);
  to.delays("log_sync_duration_seconds", "Time to sync a batch of log entries to disk.")(c.syncs);
}

} // namespace

std::string metrics(server& s) {
  const auto c = s.around().cluster();
  sheet all;
  add_process(all, s, s.around().describe());
  add_clients(all, s);
  add_commands(all, s);
  add_cluster(all, c);
  add_links(all, c);
  add_log(all, c);
  return std::move(all.text);
}

} // namespace troupe::redis
