// Reports the state of a running drill: as expectations, and as JSON for the playground.

#include "protocol/request_entry.hpp"
#include "testkit/cluster/drills/runner.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::drills {

namespace {

/// Of the entries of a log, the keys, the messages and the requests, a report has at most this many.
constexpr std::size_t max_listed = 100;

/// Says in two words how the members differ, which is all that fits into a log's cell.
std::string describe_change(const raft::configuration& before, const raft::configuration& after) {
  for (const auto id : after.voters)
    if (!before.is_voter(id))
      return fmt::format("{} {}", before.is_learner(id) ? "promote" : "add", number_of(id));
  for (const auto id : after.learners)
    if (!before.is_learner(id))
      return fmt::format("{} {}", before.is_voter(id) ? "demote" : "add", number_of(id));
  for (const auto* const members : {&before.voters, &before.learners})
    for (const auto id : *members)
      if (!after.is_voter(id) && !after.is_learner(id))
        return fmt::format("remove {}", number_of(id));
  return "members";
}

void write_entry(json::json_writer& out, const raft::entry& entry) {
  out.member("index", entry.index.value);
  out.member("term", entry.term.value);
  out.member("text", describe_entry(entry));
}

void write_log(json::json_writer& out, const raft::stored_state& state, raft::configuration members) {
  if (state.snapshot)
    members = state.snapshot->configuration;
  std::map<log_index, std::string> changes;
  for (const auto& entry : state.entries)
    if (const auto* const next = std::get_if<raft::configuration>(&entry->payload))
      changes[entry->index] = describe_change(std::exchange(members, *next), *next);
  out.member("snapshot", state.snapshot_index().value);
  out.member("log", std::span(state.entries).last(std::min(max_listed, state.entries.size())),
             [&](const auto& entry) {
               write_entry(out, *entry);
               if (changes.contains(entry->index))
                 out.member("change", changes[entry->index]);
             });
}

/// The nextIndex of the paper, which moves only with a response. Troupe's runs ahead as it sends.
log_index next_index_of(const raft::progress& peer) {
  if (peer.state == raft::progress_state::replicate)
    return peer.match + 1;
  return peer.state == raft::progress_state::probe && !peer.inflights.empty()
             ? peer.inflights.front().previous_index + 1
             : peer.next;
}

/// The volatile state of figure 2 in the Raft paper.
void write_role_state(json::json_writer& out, const raft::core& core, instant now) {
  if (const auto* const leader = core.as_leader()) {
    out.member("followers", leader->followers, [&](const raft::progress& peer) {
      out.member("number", number_of(peer.id));
      out.member("next", next_index_of(peer).value);
      out.member("match", peer.match.value);
    });
    return;
  }
  if (core.election_deadline() != never)
    out.member("timer", std::max(duration::zero(), core.election_deadline() - now));
  if (const auto* const votes = core.votes())
    out.member("votes", core.active_configuration().voters, [&](replica_id voter) {
      out.member("number", number_of(voter));
      out.member("answer", votes->granted.contains(voter)     ? "granted"
                           : votes->responded.contains(voter) ? "refused"
                                                              : "pending");
    });
}

/// The members according to the leader or, without one, according to the most up-to-date log. A replica that
/// has been removed may never learn of that.
raft::configuration latest_members(const client_cluster& cluster) {
  const auto rank = [&](replica_id id) {
    if (!cluster.running(id))
      return std::tuple(false, term_number{}, log_index{});
    const auto& log = cluster.core(id).log();
    return std::tuple(cluster.leader() == id, log.last_term(), log.last_index());
  };
  return cluster.members(*std::ranges::max_element(cluster.ids(), {}, rank));
}

/// The state of a replica's core or, if it is down, of its disk.
raft::stored_state visible_state(client_cluster& cluster, replica_id id) {
  auto state = cluster.internals().at(id).storage.durable.load();
  if (cluster.running(id)) {
    const auto& core = cluster.core(id);
    state.hard_state = {core.term(), core.voted_for()};
    state.commit = core.commit_index();
    state.entries.clear();
    core.log().copy(core.log().first_cached_index(), core.log().last_index(), state.entries);
  }
  return state;
}

std::set<std::string> mids_in(const std::vector<raft::entry_ptr>& entries) {
  std::set<std::string> mids;
  for (const auto& entry : entries)
    if (const auto request = entry ? decode_request(*entry) : std::nullopt)
      mids.insert(request->id.mid);
  return mids;
}

/// Turns a recorded reply into the operand of `expect reply`.
std::string reply_operand(const std::string& reply) {
  for (const std::string_view prefix : {"ok ", "mismatch, found "})
    if (reply.starts_with(prefix))
      return fmt::format("{} \"{}\"", prefix.substr(0, prefix.find_first_of(" ,")),
                         reply.substr(prefix.size()));
  return reply;
}

} // namespace

std::string describe_command(const command& cmd) {
  if (cmd[0] == "SET")
    return fmt::format("put {}={}", printable(cmd[1]), printable(cmd[2]));
  return cmd[0] == "GET" ? "get " + printable(cmd[1]) : printable(to_string(cmd));
}

std::string describe_entry(const raft::entry& entry) {
  if (const auto request = decode_request(entry))
    return describe_command(request->command);
  const auto* const members = std::get_if<raft::configuration>(&entry.payload);
  if (!members)
    return "no-op";
  return "voters " + format_ids(members->voters) +
         (members->learners.empty() ? "" : " and learners " + format_ids(members->learners));
}

std::set<std::string> runner::written_keys(std::size_t max) const {
  std::set<std::string> keys;
  for (const auto& request : cluster_.requests())
    if (request.command[0] != "GET" && keys.size() < max)
      keys.emplace(request.command[1]);
  return keys;
}

std::vector<std::string> runner::violations() {
  std::vector<std::string> firsts;
  std::set<std::string> invariants;
  for (const auto& violation : cluster_.verify())
    if (invariants.insert(violation.substr(0, violation.find(':'))).second)
      firsts.push_back(violation);
  for (auto& text : firsts)
    for (const auto& [name, number] : last_request_) {
      const auto id = " of " + to_string(cluster_.request(number).client);
      for (auto at = text.find(id); at != text.npos; at = text.find(id, at + 1))
        text.replace(at, id.size(), " of client " + name);
    }
  return firsts;
}

std::string runner::final_expectations() {
  std::string text = cluster_.leader() ? "" : "expect no leader\n";
  const auto expect = [&](std::string_view subject, const std::function<std::string(replica_id)>& value_at) {
    std::map<std::string, std::vector<replica_id>> by_value;
    for (const auto id : cluster_.ids())
      if (cluster_.running(id))
        by_value[value_at(id)].push_back(id);
    for (const auto& [value, ids] : by_value)
      text += fmt::format("expect {} {}:{}{}\n", subject, format_ids(ids), value.empty() ? "" : " ", value);
  };
  for (const auto prop : {property::role, property::term, property::log, property::commit})
    expect(to_string(prop), [&](replica_id id) { return value_of(prop, id); });
  for (const auto& key : written_keys(max_listed))
    expect(fmt::format("value \"{}\" at", key),
           [&](replica_id id) { return '"' + cluster_.value(id, key) + '"'; });
  for (const auto& [client, number] : last_request_) {
    const auto& replies = replies_[cluster_.request(number).mid];
    text += fmt::format("expect reply {}: {}\n", client,
                        replies.empty() ? "none" : reply_operand(replies.back()));
  }
  for (const auto& violation : violations())
    text += fmt::format("expect violation \"{}\"\n", violation.substr(0, violation.find_first_of(":\"")));
  return text;
}

void runner::write_replica(json::json_writer& out, replica_id id) {
  const auto state = visible_state(cluster_, id);
  const bool is_running = cluster_.running(id);
  out.member("number", number_of(id));
  out.member("role", is_running ? value_of(property::role, id) : "down");
  out.member("is_paused", cluster_.paused(id));
  const auto members = latest_members(cluster_);
  out.member("membership", members.is_voter(id) ? "voter" : members.is_learner(id) ? "learner" : "none");
  out.member("term", state.hard_state.term.value);
  out.member("vote", state.hard_state.voted_for == no_replica ? 0 : number_of(state.hard_state.voted_for));
  out.member("commit", state.commit.value);
  write_log(out, state, members_of(drill_.setup));
  if (is_running)
    write_role_state(out, cluster_.core(id), sim_.at(id).clock.to_local(cluster_.now()));
  std::vector<std::string> values;
  for (const auto& key : written_keys(max_listed))
    if (const auto value = is_running ? cluster_.value(id, key) : ""; !value.empty())
      values.push_back(printable(key) + '=' + printable(value));
  out.member("values", values);
  std::vector<std::uint64_t> unreachable;
  for (const auto to : cluster_.ids())
    if (to != id && cluster_.network().is_cut(id, to))
      unreachable.push_back(number_of(to));
  out.member("cut_to", unreachable);
}

/// Whether the replica has received the request, and has neither answered it nor crashed since.
bool runner::is_at_router(const std::string& mid, replica_id id) const {
  const auto found = unanswered_.find({mid, id});
  return found != unanswered_.end() && cluster_.running(id) && sim_.at(id).incarnation() == found->second;
}

/// The requests that could still be committed, although no log has them and no client sends them again.
std::set<std::string> runner::revivable_mids() {
  std::set<std::string> mids;
  for (const auto& [key, incarnation] : unanswered_) // a router proposes it again if its replica is elected
    if (is_at_router(key.first, key.second))
      mids.insert(key.first);
  const auto add_entries_of = [&](const std::vector<held_message>& messages) {
    for (const auto& message : messages)
      if (const auto decoded = try_decode(message.to, message.bytes);
          decoded && std::holds_alternative<append_request>(*decoded))
        mids.merge(mids_in(std::get<append_request>(*decoded).entries));
  };
  add_entries_of(sim_.network().held_view());
  for (const auto& [name, messages] : kept_)
    add_entries_of(messages);
  // Any entry may wait in the socket of a paused replica, or on a disk that has not truncated it yet.
  const auto may_hide_entries = [&](replica_id id) {
    return cluster_.running(id) &&
           (cluster_.paused(id) || cluster_.core(id).stored_index() < cluster_.core(id).log().last_index());
  };
  if (std::ranges::any_of(cluster_.ids(), may_hide_entries))
    mids.insert(logged_mids_.begin(), logged_mids_.end());
  return mids;
}

std::multiset<std::string> runner::mids_in_logs() {
  std::multiset<std::string> mids;
  for (const auto id : cluster_.ids())
    mids.merge(mids_in(visible_state(cluster_, id).entries));
  return mids;
}

/// `revivable_mids` errs on the safe side, for example while a replica is paused. So a loss is noted when it
/// is certain.
void runner::note_lost_requests() {
  std::set<std::string> open;
  for (const auto& request : cluster_.requests())
    if (!request.replied_at && logged_mids_.contains(request.mid) && !lost_mids_.contains(request.mid))
      open.insert(request.mid);
  if (open.empty())
    return;
  auto alive = mids_in_logs();
  alive.merge(revivable_mids());
  alive.merge(mids_in(sim_.committed()));
  std::erase_if(open, [&](const auto& mid) { return alive.contains(mid); });
  lost_mids_.merge(open);
}

void runner::write_message(json::json_writer& out, const held_message& message) {
  const auto decoded = try_decode(message.to, message.bytes);
  out.member("number", message.number);
  out.member("from", number_of(message.from));
  out.member("to", number_of(message.to));
  out.member("text", decoded ? describe(*decoded) : "malformed");
  out.member("is_blocked", !is_reachable(message));
  if (const auto reason = message_reasons_.find(message.number); reason != message_reasons_.end())
    out.member("reason", reason->second);
  if (const auto* const append = decoded ? std::get_if<append_request>(&*decoded) : nullptr)
    out.member("entries", std::span(append->entries).first(std::min(max_listed, append->entries.size())),
               [&](const auto& entry) { write_entry(out, *entry); });
}

void runner::write_requests(json::json_writer& out) {
  const auto revivable = revivable_mids();
  const auto committed = mids_in(sim_.committed());
  const auto logged = mids_in_logs();
  const auto& all = cluster_.requests();
  const std::vector latest(all.rbegin(),
                           all.rbegin() + std::min<std::ptrdiff_t>(max_listed, std::ssize(all)));
  out.member("request_count", all.size());
  out.member("requests", latest, [&](const tracked_request& request) {
    const auto& replies = replies_[request.mid];
    out.member("client", clients_.name_of(request.client));
    out.member("text", describe_command(request.command));
    out.member("at", request.last_target == no_replica ? 0 : number_of(request.last_target));
    out.member("reply", replies.empty() ? "" : printable(replies.back()));
    out.member("replier", replies.empty() ? 0 : number_of(repliers_[request.mid]));
    out.member("is_pending", is_at_router(request.mid, request.last_target));
    out.member("was_logged", logged_mids_.contains(request.mid));
    out.member("may_return", revivable.contains(request.mid) && !lost_mids_.contains(request.mid));
    out.member("is_write", request.command[0] != "GET");
    out.member("is_committed", committed.contains(request.mid));
    out.member("logs", logged.count(request.mid));
  });
}

void runner::write_state(json::json_writer& out) {
  out.member("time", cluster_.now() - actors::virtual_epoch);
  out.member("max_timer", drill_.setup.raft.election_timeout_max);
  out.member("replicas", cluster_.ids(), [&](replica_id id) { write_replica(out, id); });
  out.member("unlisted_keys", written_keys(SIZE_MAX).size() - written_keys(max_listed).size());
  out.member("cuts", sim_.network().describe_cuts(format_id));
  const auto& held = sim_.network().held_view();
  out.member("message_count", held.size());
  out.member("messages", std::span(held).first(std::min(max_listed, held.size())),
             [&](const auto& message) { write_message(out, message); });
  write_requests(out);
}

} // namespace troupe::testkit::drills
