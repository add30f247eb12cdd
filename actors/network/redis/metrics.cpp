#include "actors/network/redis/metrics.hpp"

#include "actors/network/redis/connection.hpp"
#include "store/commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>

namespace troupe::redis {

namespace {

/// One metric: its name and meaning, then a line for each of its values.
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
  to.gauge("start_time_seconds", "When this server started, since 1970.")(in_seconds(s.started()));
  to.counter("cpu_seconds_total",
             "Time of the processor that it took.")(f.cpu_seconds_system + f.cpu_seconds_user);
  to.gauge("resident_memory_bytes", "Memory of the process.")(f.resident_memory);
  to.gauge("data_memory_bytes", "Memory that the data takes.")(f.used_memory);
  to.gauge("data_memory_limit_bytes",
           "Beyond it writes are refused; 0 is no limit.")(s.settings().max_memory);
  const auto keys = to.gauge("keys", "Keys in each database.");
  for (std::size_t n = 0; n < f.keyspace.size(); ++n)
    if (n == 0 || f.keyspace[n].keys > 0)
      keys("db", std::to_string(n), f.keyspace[n].keys);
}

void add_clients(sheet& to, server& s) {
  const auto& n = s.statistics();
  to.gauge("connected_clients", "Clients that are connected.")(s.connections().size());
  to.gauge("client_memory_bytes",
           "What is kept for clients: unfinished commands and unread answers.")(s.held_bytes());
  to.counter("connections_total", "Clients that have connected.")(n.connections);
  to.counter("refused_connections_total", "Clients that were not let in.")(n.refused_connections);
  to.counter("received_bytes_total", "Bytes from clients.")(n.input_bytes);
  to.counter("sent_bytes_total", "Bytes to clients.")(n.output_bytes);
  to.delays("request_duration_seconds", "From a command's arrival to its answer.")(s.delays());
}

void add_commands(sheet& to, server& s) {
  const auto add = [&](const metric& m, auto&& value_of) {
    for (const auto* c : s.commands().all())
      if (c->statistics.calls + c->statistics.rejected > 0)
        m("command", kv::shown_name(c->info()), value_of(c->statistics));
  };
  add(to.counter("commands_total", "Commands that were answered."), [](const auto& n) { return n.calls; });
  add(to.counter("command_seconds_total", "Time from their arrival to their answers."),
      [](const auto& n) { return in_seconds(n.time); });
  add(to.counter("failed_commands_total", "Commands that were answered by an error."),
      [](const auto& n) { return n.failed + n.rejected; });
}

void add_cluster(sheet& to, const cluster_facts& c) {
  const auto each = [&](const metric& m, auto&& value_of) {
    for (const auto& member : c.members)
      m("server", member.name, value_of(member));
  };
  to.gauge("term", "The term of Raft.")(c.term);
  to.gauge("applied_index", "The last entry of the log in this server's state.")(c.applied);
  each(to.gauge("server_leads", "Whether this server knows that one to lead."),
       [](const auto& m) { return m.leads ? 1 : 0; });
  each(to.gauge("server_votes", "Whether it votes, or only learns."),
       [](const auto& m) { return m.role == "votes" ? 1 : 0; });
  each(to.gauge("server_heard", "Whether this server hears it."),
       [](const auto& m) { return m.is_heard ? 1 : 0; });
  each(to.gauge("server_stalled", "Whether it responds, but lags and makes no progress."),
       [](const auto& member) { return member.is_stalled ? 1 : 0; });
  each(to.gauge("server_has_other_data", "Whether its data was not the same as here, after TROUPE CHECKSUM."),
       [](const auto& m) { return m.has_same_data.value_or(true) ? 0 : 1; });
  each(to.gauge("server_behind_entries",
                "Entries that another server has applied and it has not, as far as is known."),
       [](const auto& m) { return m.behind; });
}

void add_links(sheet& to, const cluster_facts& c) {
  const auto each = [&](const metric& m, auto&& value_of) {
    for (const auto& member : c.members)
      if (member.id != c.id)
        m("server", member.name, value_of(member.traffic));
  };
  each(to.counter("link_sent_messages_total", "Messages to another server."),
       [](const auto& t) { return t.sent_messages; });
  each(to.counter("link_sent_bytes_total", "Bytes to another server."),
       [](const auto& t) { return t.sent_bytes; });
  each(to.counter("link_dropped_messages_total",
                  "Messages to another server that were not sent: nobody was connected, or too much waited."),
       [](const auto& t) { return t.dropped_messages; });
  each(to.counter("link_received_messages_total", "Messages from another server."),
       [](const auto& t) { return t.received_messages; });
  each(to.counter("link_received_bytes_total", "Bytes from another server."),
       [](const auto& t) { return t.received_bytes; });
  const auto trips =
      to.gauge("link_round_trip_seconds",
               "How long the last question to another server took, through the queues of both.");
  for (const auto& member : c.members)
    if (member.traffic.round_trip > duration(0))
      trips("server", member.name, in_seconds(member.traffic.round_trip));
}

void add_log(sheet& to, const cluster_facts& c) {
  to.delays("write_duration_seconds",
            "From a write's arrival until it was committed and had taken effect here.")(c.writes);
  to.delays("apply_duration_seconds", "To apply the entries that were committed together.")(c.applying);
  to.delays("log_sync_duration_seconds", "To make a batch of the log durable.")(c.syncs);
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
