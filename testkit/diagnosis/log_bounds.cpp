#include "testkit/diagnosis/log_bounds.hpp"

#include "testkit/diagnosis/recognition/name_hints.hpp"

#include <algorithm>
#include <utility>

namespace troupe::diagnosis {

namespace {

constexpr std::int64_t endless = INT32_MAX;

std::int64_t index_at(const std::map<std::int64_t, std::map<instant, std::int64_t>>& by_term,
                      std::int64_t term, instant time) {
  const auto found = by_term.find(term);
  if (found == by_term.end())
    return 0;
  const auto later = found->second.upper_bound(time);
  return later == found->second.begin() ? 0 : std::prev(later)->second;
}

/// Returns false if the index was already as high.
bool raise_to(std::map<instant, std::int64_t>& rising, std::int64_t index, instant time) {
  if (!rising.empty() && rising.rbegin()->second >= index)
    return false;
  rising[time] = index;
  return true;
}

/// Whether the message may have entries that its positions do not tell of, as a snapshot or a fragment does.
bool is_unreadable(const raft_message& item, const log_tree& tree) {
  const bool is_append = item.part == role::append;
  if ((!is_append && item.part != role::other) || is_client_type(item.body->type))
    return false;
  if (is_append && !tree.span_of(item) && !(item.entries() && item.entries()->empty()))
    return true;
  return std::ranges::any_of(item.body->fields, [&](const field& member) {
    return !(is_append && member.name == item.matched->entries) &&
           (member.has_put || member.undecoded_bytes > (is_append ? max_id_bytes : max_name_bytes) ||
            (!is_append &&
             ((member.is_list && !member.is_empty) || member.name.find('.') != std::string::npos)));
  });
}

} // namespace

log_bounds::log_bounds(const raft_run& run, const log_tree& tree)
    : valid_until(tree.valid_until), promises(run.observed.replicas), run_(run), tree_(tree),
      replicas_(run.observed.replicas) {
  struct event {
    instant at;
    enum class kind { arrival, answer, sending } what;
    std::size_t number; ///< of the message, or of the put
  };
  std::vector<event> events;
  for (std::size_t i = 0; i < run.sent_between({}, valid_until).size(); ++i) {
    events.push_back({run.messages[i].sent, event::kind::sending, i});
    events.push_back({run.messages[i].arrival, event::kind::arrival, i});
  }
  for (put_index put = 0; put < run.observed.puts.size(); ++put)
    if (const auto* ok = run.observed.puts[put]->ok())
      events.push_back({ok->sent, event::kind::answer, put});
  std::ranges::stable_sort(events, {}, [](const event& item) { return std::pair(item.at, item.what); });
  for (const auto& [at, what, number] : events) {
    if (at >= valid_until)
      break;
    if (what == event::kind::answer)
      on_answer(number);
    else if (what == event::kind::arrival)
      on_arrival(run.messages[number]);
    else
      on_sending(run.messages[number]);
  }
}

// ---- what a replica may have

/// The term that the sender led. It can leave that term in the instant in which it sends the message.
std::optional<std::int64_t> log_bounds::leader_term_of(const raft_message& item) const {
  if (item.part == role::append && item.term)
    return tree_.branches.contains(*item.term) ? item.term : std::nullopt;
  const auto term = tree_.term_led_by(item.from, item.sent);
  return term ? term : tree_.term_led_by(item.from, item.sent - duration(1));
}

void log_bounds::on_arrival(const raft_message& item) {
  auto& receiver = replicas_[item.to.value];
  if (const auto term = leader_term_of(item)) {
    receiver.first_heard.try_emplace(*term, item.arrival);
    if (const auto base = tree_.branches.at(*term).base; may_have(item.to, base, item.arrival))
      give(item.to, *term, base.index, item.arrival);
  }
  if (item.part == role::append) {
    auto& link = links_[{item.from, item.to}];
    link.open = run_.observed.time_awake(item.to, link.latest, item.arrival) > run_.reply_window()
                    ? 1
                    : link.open + 1;
    link.latest = item.arrival;
  }
  if (is_unreadable(item, tree_))
    on_unreadable(item);
  const auto span = tree_.span_of(item);
  if (span && fits(item.to, *span, item.arrival)) {
    give(item.to, span->term, span->end, item.arrival);
  } else if (span) {
    misfits.push_back(&item);
    receiver.early.insert(*span);
  }
  // A follower may keep an append until the gap before it is filled.
  for (auto kept = receiver.early.begin(); kept != receiver.early.end();)
    if (fits(item.to, *kept, item.arrival)) {
      give(item.to, kept->term, kept->end, item.arrival);
      kept = receiver.early.erase(kept);
    } else {
      kept = receiver.early.lower_bound({kept->term + 1, -endless, 0});
    }
}

/// Gives the receiver all that the sender may have.
void log_bounds::on_unreadable(const raft_message& item) {
  for (const auto& [term, branch] : tree_.branches) {
    const auto index = last_replicated(item.from, term, item.sent);
    if (index > 0)
      give(item.to, term, index == endless ? last_appended(term, item.sent) : index, item.arrival);
  }
  if (leader_term_of(item))
    replicas_[item.to.value].unreadable.insert(item.arrival);
}

/// An upper bound for a leader's last index: its log ends before the first put that no client has sent yet.
std::int64_t log_bounds::last_appended(std::int64_t term, instant time) const {
  for (auto next = tree_.contents.lower_bound({term, 0});
       next != tree_.contents.end() && next->first.term == term; ++next)
    if (next->second.put != no_put && run_.observed.puts[next->second.put]->first_sent() > time)
      return next->first.index - 1;
  return endless;
}

void log_bounds::give(replica_id replica, std::int64_t term, std::int64_t index, instant time) {
  // An entry that no append ever shows, such as a no-op, may travel in any message.
  if (const auto& branch = tree_.branches.at(term); index >= branch.base.index)
    if (const auto shown = tree_.contents.upper_bound({term, index});
        shown != tree_.contents.end() && shown->first.term == term)
      index = shown->first.index - 1;
  auto& state = replicas_[replica.value];
  raise_to(state.replicated[term], index, time);
  for (auto entry = tree_.entry_at(term, index);
       entry.index > 0 && raise_to(state.possible[entry.term], entry.index, time);)
    entry = tree_.branches.at(entry.term).base;
}

bool log_bounds::fits(replica_id replica, const append_span& span, instant time) const {
  return may_have(replica, tree_.entry_at(span.term, span.prev), time);
}

std::int64_t log_bounds::last_replicated(replica_id replica, std::int64_t term, instant time) const {
  const auto branch = tree_.branches.find(term);
  const bool is_own = branch != tree_.branches.end() && branch->second.leader->replica == replica &&
                      branch->second.leader->leads_from() <= time;
  return is_own ? endless : index_at(replicas_[replica.value].replicated, term, time);
}

std::int64_t log_bounds::last_possible(replica_id replica, std::int64_t term, instant time) const {
  return last_replicated(replica, term, time) == endless
             ? endless
             : index_at(replicas_[replica.value].possible, term, time);
}

bool log_bounds::may_have(replica_id replica, const log_entry& entry, instant time) const {
  return entry.index < log_tree::first_sure_index || entry.index <= last_possible(replica, entry.term, time);
}

std::vector<replica_id> log_bounds::who_may_have(const log_entry& entry, instant time) const {
  auto found = run_.observed.replica_ids();
  std::erase_if(found, [&](replica_id replica) { return !may_have(replica, entry, time); });
  return found;
}

bool log_bounds::may_have_rival(replica_id replica, const log_entry& entry, instant time) const {
  return std::ranges::any_of(tree_.branches, [&](const auto& branch) {
    const log_entry rival{branch.first, entry.index};
    return rival != entry && tree_.contents.contains(rival) && may_have(replica, rival, time);
  });
}

// ---- what a replica must have

std::vector<promise> log_bounds::must_have(replica_id replica, instant made, instant time) const {
  const auto& state = replicas_[replica.value];
  const auto& all = promises[replica.value];
  std::vector<promise> found;
  for (auto item = std::make_reverse_iterator(
           std::ranges::lower_bound(all, made, {}, [](const promise& each) { return each.proof->sent; }));
       item != all.rend(); ++item) {
    const auto since = item->append ? item->append->arrival : item->proof->sent;
    if (state.unreadable.lower_bound(since) != state.unreadable.upper_bound(time))
      break;
    if (!found.empty() && tree_.contains(found.back().entry, item->entry))
      continue;
    auto kept = *item;
    for (auto later = state.first_heard.upper_bound(kept.term); later != state.first_heard.end(); ++later)
      if (later->second <= time)
        kept.entry = tree_.last_shared(kept.entry, tree_.branches.at(later->first).base);
    if (kept.entry.index >= log_tree::first_sure_index)
      found.push_back(kept);
  }
  return found;
}

void log_bounds::on_sending(const raft_message& item) {
  if (item.is_campaign())
    return on_campaign(item);
  if (const auto index = item.read(position::commit_index))
    if (const auto term = leader_term_of(item))
      on_commit(item, *term, *index);
  if (item.part != role::append_ack && item.part != role::append_refusal)
    return;
  const auto appends = take_requests(item);
  const auto term = appends.empty() ? std::nullopt : run_.term_of(*appends.front());
  const auto is_of_term = [&](const auto* append) {
    return run_.term_of(*append) == term && !run_.is_stale(*append);
  };
  if (item.part == role::append_ack && run_.acks_show_consent() && term && tree_.branches.contains(*term) &&
      item.term <= term && std::ranges::all_of(appends, is_of_term))
    on_ack(acks.emplace_back(acknowledgement{&item, appends, *term}));
}

/// The appends that a reply may answer. If a prompt replica has given as many replies as it had appends,
/// those are done with.
raft_messages log_bounds::take_requests(const raft_message& reply) {
  auto appends = run_.requests_of(reply, run_.reply_window());
  auto& link = links_[{reply.to, reply.from}];
  if (link.open == 0 || run_.reply_delay() >= prompt_reply)
    return appends;
  std::erase_if(appends, [&](const auto* append) { return append->arrival <= link.answered_until; });
  if (--link.open == 0)
    link.answered_until = link.latest;
  return appends;
}

void log_bounds::on_ack(const acknowledgement& reply) {
  const auto& ack = *reply.ack;
  const auto match = ack.read(position::match_index);
  const auto is_possible = [&](std::int64_t index) {
    return may_have(ack.from, tree_.entry_at(reply.term, index), ack.sent);
  };
  // A heartbeat need not be checked, so its reply promises nothing.
  const auto end_of = [&](const raft_message* append) {
    const auto span = tree_.span_of(*append);
    return span && span->prev > 0 ? span->end : 0;
  };
  const auto* append = std::ranges::min(reply.appends, {}, end_of);
  if (!is_possible(std::min(end_of(append), match.value_or(endless)))) {
    impossible_ack = reply;
    valid_until = ack.sent;
    return;
  }
  for (const auto* other : reply.appends) {
    if (end_of(other) == match && is_possible(*match))
      append = other;
    else if (!match || end_of(other) == match) // it may have accepted one that does not fit
      give(ack.from, reply.term, end_of(other), ack.sent);
  }
  if (end_of(append) > 0 && end_of(append) <= match.value_or(endless))
    promises[ack.from.value].push_back(
        {tree_.entry_at(reply.term, end_of(append)), reply.term, &ack, append});
}

void log_bounds::on_answer(put_index put) {
  const auto& request = *run_.observed.puts[put];
  const auto& ok = *request.ok();
  const auto term = tree_.term_led_by(ok.from, ok.sent);
  const auto indexes = term ? tree_.indexes_of(put, *term) : std::vector<std::int64_t>();
  if (run_.arrived_between(ok.from, request.first_sent(), ok.sent).empty()) // it does not wait for commits
    return;
  // The answer may be for a copy at an unknown place, or come from another leader.
  if (indexes.size() == 1 &&
      tree_.contents.at(tree_.entry_at(*term, indexes.front())).append == run_.first_appends[put] &&
      std::ranges::none_of(replicas_[ok.from.value].first_heard,
                           [&](const auto& heard) { return heard.first > *term; }))
    on_commit(ok, *term, indexes.front());
}

void log_bounds::on_commit(const message& proof, std::int64_t term, std::int64_t index) {
  const auto earlier = std::find_if(commits.rbegin(), commits.rend(), [&](const commit& item) {
    return item.term <= term && item.entry.index >= index;
  });
  if (index < log_tree::first_sure_index || earlier != commits.rend())
    return;
  commits.push_back({tree_.entry_at(term, index), term, &proof});
  if (who_may_have(commits.back().entry, proof.sent).size() >= run_.observed.majority() &&
      tree_.contents.contains(commits.back().entry))
    promises[proof.from.value].push_back({commits.back().entry, term, &proof, nullptr});
}

void log_bounds::on_campaign(const raft_message& request) {
  const auto last = tree_.last_entry_of(request);
  if (!last || std::exchange(replicas_[request.from.value].last_campaign, request.sent) == request.sent)
    return;
  const auto promised = must_have(request.from, request.sent, request.sent);
  const auto broken = std::ranges::find_if(promised, [&](const promise& item) {
    return !tree_.can_exist(*last) || !tree_.contains(*last, item.entry);
  });
  if (broken == promised.end() && tree_.can_exist(*last) && may_have(request.from, *last, request.sent)) {
    std::ranges::copy_if(promised, std::back_inserter(confirmed),
                         [&](const promise& item) { return item.entry == *last; });
    return;
  }
  impossible_request = {&request, *last, broken == promised.end() ? std::nullopt : std::optional(*broken)};
  valid_until = request.sent;
}

} // namespace troupe::diagnosis
