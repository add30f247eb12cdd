#include "app/server/cluster_trace.hpp"

#include "app/version.hpp"
#include "store/reply.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::app {

namespace {

/// Generous, because a trace can be hundreds of megabytes and is written at low priority.
constexpr auto longest_writing = std::chrono::minutes(1);

} // namespace

void cluster_trace::begin(request_id who, duration length) {
  if (client_)
    return neighbours_.answer(client_fail{std::move(who), "ERR a trace is already in progress"});
  client_ = std::move(who);
  servers_.clear();
  ++number_;
  for (const auto& m : neighbours_.cluster().members) {
    const auto id = parse_replica_id(m.id).value_or(nobody);
    servers_.push_back({id, m.name, m.is_heard ? std::nullopt : std::optional<std::string>("unreachable")});
    if (m.is_heard && id != self_)
      neighbours_.tell(id, nodes::record_request{number_, length});
  }
  patience_.expires_after(length + longest_writing);
  patience_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled)
      answer();
  });
  record(length, number_, [this](const nodes::recorded& r) { hear(self_, r); });
}

void cluster_trace::hear(replica_id from, const nodes::record_request& r) {
  record(r.length, r.number, [this, from](nodes::recorded done) { neighbours_.tell(from, std::move(done)); });
}

void cluster_trace::record(duration length, std::uint64_t number, std::function<void(nodes::recorded)> then) {
  trace::header about{.program = std::string(version),
                      .mode = "real",
                      .scenario = "",
                      .seed = 0,
                      .command = fmt::format("TROUPE TRACE {}", length / std::chrono::seconds(1)),
                      .replica = to_string(self_)};
  for (const auto& m : neighbours_.cluster().members)
    about.members.push_back(parse_replica_id(m.id).value_or(nobody));
  about.replicas = about.members.size();
  own_.begin(length, std::move(about),
             [number, then = std::move(then)](std::string path, std::string trouble) {
               then({number, std::move(path), std::move(trouble)});
             });
}

void cluster_trace::hear(replica_id from, const nodes::recorded& r) {
  const auto found =
      std::find_if(servers_.begin(), servers_.end(), [&](const auto& s) { return s.id == from; });
  if (!client_ || r.number != number_ || found == servers_.end())
    return;
  found->answer = r.path + (r.path.empty() || r.trouble.empty() ? "" : "  ") + r.trouble;
  if (std::all_of(servers_.begin(), servers_.end(), [](const auto& s) { return s.answer.has_value(); }))
    answer();
}

void cluster_trace::answer() {
  patience_.cancel();
  kv::reply lines;
  lines.array(servers_.size());
  for (const auto& s : servers_)
    lines.text(fmt::format("{}  {}", s.name, s.answer.value_or("timed out")));
  neighbours_.answer(client_ok{*std::exchange(client_, std::nullopt), lines.take()});
}

} // namespace troupe::app
