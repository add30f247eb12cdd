#include "testkit/check/trace/history_of.hpp"

#include "protocol/cluster/cluster_state.hpp"
#include "protocol/cluster/numbered.hpp"
#include "store/keyspace.hpp"
#include "testkit/check/history/from_command.hpp"

#include <algorithm>

namespace troupe::trace {

namespace {

using history::operation_kind;

/// Recognizes the truncation suffix of actors/trace/content.hpp.
bool is_cut(const std::string& text) { return text.ends_with(')') && text.find("...(") != text.npos; }

std::string name_of(const value& id) { return id["client"].text + ' ' + id["MID"].text; }

} // namespace

void history_collector::take(const record& r) {
  began_ = std::min(began_.value_or(r.sent), r.sent);
  if (r.kind != event_kind::message)
    return;
  for (const auto& request : requests_in(r))
    add(request["id"], request["command"], r.sent);
  for (const auto& reply : replies_in(r))
    answer(r, reply);
  if (r.type == "committed" && r.to == "router")
    commit(parse(r.content)["entries"]);
  else if (r.type == "install_snapshot" && r.to == "router")
    install(parse(r.content)["snapshot"]);
}

client_history history_collector::finish() {
  client_history h;
  h.lacks_entries = lacks_entries_;
  h.log = std::move(log_);
  std::vector<std::size_t> place(seen_.size(), seen_.size()); // observation index -> operation index
  history::foreign_keys foreign;
  for (const auto& s : seen_)
    foreign.note(s.command);
  for (std::size_t i = 0; i < seen_.size(); ++i) {
    const auto& s = seen_[i];
    auto o = history::from_command(s.command);
    if (!o || foreign.has(o->key)) {
      h.has_others = true;
      continue;
    }
    o->client = s.id.client;
    o->id = s.id.mid;
    o->call = s.called;
    if (s.answered != replay::observation::never_answered) {
      o->ending = history::ending::ok;
      o->done = s.answered;
      history::note_answer(*o, s.answer);
    }
    place[i] = h.operations.size();
    h.operations.push_back(std::move(*o));
  }
  for (const auto i : writes_)
    if (place[i] < seen_.size())
      h.writes_in_log.push_back(place[i]);
  const bool any_append = std::any_of(h.operations.begin(), h.operations.end(),
                                      [](const auto& o) { return o.kind == operation_kind::append; });
  h.is_cut = any_cut_ && (any_append || h.has_others);
  h.seen = std::move(seen_);
  return h;
}

/// Returns the observation's index. A retry gets the index of the original request.
std::size_t history_collector::add(const value& id, const value& words, std::int64_t call) {
  const auto [place, is_new] = places_.try_emplace(name_of(id), seen_.size());
  if (!is_new)
    return place->second;
  std::vector<std::string_view> all;
  for (const auto& word : words.items) {
    any_cut_ = any_cut_ || is_cut(word.text);
    all.push_back(word.text);
  }
  auto& o = seen_.emplace_back();
  o.id = {id["client"].text, id["MID"].text};
  o.command = command(all);
  o.called = call;
  return place->second;
}

void history_collector::answer(const record& r, const value& reply) {
  const auto found = places_.find(name_of(reply["id"]));
  if (reply["type"].text != "client_ok" || found == places_.end())
    return;
  auto& o = seen_[found->second];
  if (o.answered != replay::observation::never_answered)
    return; // duplicate reply
  o.answered = std::max(r.begin, o.called);
  o.answer = reply["result"].text;
  any_cut_ = any_cut_ || is_cut(o.answer);
}

/// A committed entry may have no request record, if the process was killed or restarted on existing data. Its
/// call time is then unknown, so the start of the trace is used.
void history_collector::commit(const value& entries) {
  for (const auto& e : entries.items) {
    const auto index = e["index"].number();
    if (index <= committed_)
      continue;
    lacks_entries_ = lacks_entries_ || index != committed_ + 1;
    committed_ = index;
    const auto entry =
        std::make_shared<raft::entry>(raft::entry{{e["term"].number()}, {index}, raft::no_op{}});
    log_.push_back(entry);
    const auto& request = e["payload"];
    if (request["type"].text != client_request::type_name)
      continue;
    const auto place = add(request["id"], request["command"], *began_);
    entry->payload = client_request{seen_[place].id, seen_[place].command};
    listed_.resize(seen_.size());
    if (!listed_[place])
      writes_.push_back(place);
    listed_[place] = true;
  }
}

void history_collector::install(const value& snapshot) {
  const auto last = snapshot["last_index"].number();
  lacks_entries_ = lacks_entries_ || last > committed_;
  committed_ = std::max(committed_, last);
}

/// Infers the initial members: the nodes that open a session before the first join. Course replicas open no
/// sessions.
std::vector<replica_id> founders_of(const std::vector<raft::entry_ptr>& log) {
  std::set<replica_id> all{replica_id{1}};
  for (const auto& e : log) {
    const auto* const request = std::get_if<client_request>(&e->payload);
    if (request && request->command.size() > 1 && request->command[0] == ".open")
      all.insert(parse_replica_id(request->command[1]).value_or(replica_id{1}));
    if (request && nodes::number_of(request->command) && request->command[2] == ".join")
      break;
  }
  return {all.begin(), all.end()};
}

std::vector<std::string> replay_log(const client_history& told) {
  nodes::cluster_state state(std::make_unique<kv::keyspace>(kv::contents::text), founders_of(told.log));
  return replay::judge(told.seen, told.log, state);
}

client_history history_of(const story& s) {
  history_collector all;
  for (const auto& r : s.records())
    all.take(r);
  return all.finish();
}

const recording* find_late_beginning(const story& s) {
  std::vector<bool> seen(s.files().size());
  for (const auto& r : s.records()) {
    if (seen[r.file])
      continue;
    seen[r.file] = true;
    if (r.line != 2 || r.event == "begin" || (r.event != "start" && r.event != "fault" && r.lamport > 2))
      return &s.files()[r.file];
  }
  return nullptr;
}

} // namespace troupe::trace
