#include "testkit/diagnosis/raft_run.hpp"

#include "testkit/diagnosis/recognition/name_hints.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;

/// Bounds the work for a replica that replies very late, or without being asked.
constexpr std::ptrdiff_t max_possible_requests = 256;
/// The share of the acknowledged puts that appends must show, or else their entries count as encoded.
constexpr double min_shown_puts = 0.9;

bool have_one_term(const raft_messages& requests) {
  return !requests.empty() && std::ranges::all_of(requests, [&](const auto* item) {
    return item->term == requests.front()->term;
  });
}

bool can_answer(const raft_message& reply, const raft_message& request) {
  return (reply.part == role::vote) == request.is_campaign();
}

} // namespace

bool possession::includes(put_index put) const {
  return std::ranges::all_of(appends, [&](const auto* append) { return append->body->carries(put); });
}

raft_run::raft_run(const transcript& source, const protocol& roles)
    : observed(source), known(roles), possessions(source.replicas), first_appends(source.puts.size()),
      arrivals_(source.replicas), terms_(source.replicas), reply_delay_(roles.reply_delay) {
  messages.reserve(source.peer_messages.size());
  for (const auto& item : source.peer_messages)
    if (const auto& added = messages.emplace_back(roles.interpret(item)); added.is_delivered())
      arrivals_[added.to.value].push_back(&added);
  for (auto& list : arrivals_) {
    std::ranges::stable_sort(list, {}, &message::arrival);
    for (const auto* item : list)
      if (item->is_campaign() || item->part == role::append)
        requests_[{item->from, item->to}].push_back(item);
  }
  measure_replies();
  const bool has_consent = acks_show_consent();
  for (const auto& item : messages) {
    if (item.part == role::vote_request || item.part == role::append)
      add_request(item);
    else if (item.part == role::vote)
      add_vote(item);
    else if (item.part == role::append_ack && has_consent)
      add_ack(item);
  }
  count_votes();
  for (const auto& request : source.operations)
    if (const auto* answer = find_relayed_answer(request)) {
      relayed_answers_[request.attempts.back().reply.serial] = answer;
      messages[static_cast<std::size_t>(answer - messages.data())].is_relayed_answer = true;
    }
  share shown;
  for (put_index put = 0; put < source.puts.size(); ++put)
    if (source.puts[put]->ok())
      shown.add(first_appends[put] != nullptr);
  shows_values = shown.total > 0
                     ? shown.value() >= min_shown_puts
                     : std::ranges::any_of(first_appends, [](const auto* item) { return item != nullptr; });
}

/// Every long loop over a run searches its messages, so the searches call this.
void raft_run::stop_if_asked() const {
  constexpr std::size_t searches_per_question = 256;
  if (searches_++ % searches_per_question == 0 && observed.must_stop && observed.must_stop())
    throw interrupted();
}

std::span<const raft_message> raft_run::sent_between(instant from, instant until) const {
  stop_if_asked();
  const auto first = std::ranges::lower_bound(messages, from, {}, &message::sent);
  return {first, std::ranges::upper_bound(first, messages.end(), until, {}, &message::sent)};
}

std::span<const raft_message* const> raft_run::arrived_between(replica_id replica, instant from,
                                                               instant until) const {
  stop_if_asked();
  const auto& list = arrivals_[replica.value];
  const auto first = std::ranges::lower_bound(list, from, {}, &message::arrival);
  return {first, std::ranges::upper_bound(first, list.end(), until, {}, &message::arrival)};
}

// ---- which request a reply answers

std::span<const raft_message* const> raft_run::requests_before(const message& reply) const {
  stop_if_asked();
  const auto link = requests_.find({reply.to, reply.from});
  if (link == requests_.end())
    return {};
  return {link->second.begin(), std::ranges::upper_bound(link->second, reply.sent, {}, &message::arrival)};
}

const raft_message* raft_run::last_request_before(const message& reply) const {
  const auto earlier = requests_before(reply);
  return earlier.empty() ? nullptr : earlier.back();
}

void raft_run::measure_replies() {
  for (const auto& reply : messages) {
    if (reply.part != role::vote && reply.part != role::append_ack)
      continue;
    const auto earlier = requests_before(reply);
    const auto oldest = earlier.rbegin() + std::min(std::ssize(earlier), max_possible_requests);
    const auto request =
        std::find_if(earlier.rbegin(), oldest, [&](const auto* item) { return can_answer(reply, *item); });
    if (request == oldest)
      continue;
    reply_delay_ = std::max(reply_delay_, observed.time_awake(reply.from, (*request)->arrival, reply.sent));
    pre_votes_look_real_ = pre_votes_look_real_ || (*request)->part == role::pre_vote_request;
  }
}

/// The measured delay is from the latest request, but a slow replica may have answered an earlier one.
duration raft_run::reply_window() const { return 4 * reply_delay_ + 2ms; }

duration raft_run::wide_reply_window() const { return std::max<duration>(reply_window(), 100ms); }

raft_messages raft_run::requests_of(const raft_message& reply, duration window) const {
  const auto earlier = requests_before(reply);
  const auto id = reply.body->number("in_reply_to");
  raft_messages found;
  for (auto item = earlier.rbegin();
       item != earlier.rend() && observed.time_awake(reply.from, (*item)->arrival, reply.sent) <= window;
       ++item) {
    if (can_answer(reply, **item) && (!id || (*item)->body->number("msg_id") == id))
      found.push_back(*item);
    if (item - earlier.rbegin() == max_possible_requests)
      return {};
  }
  return found;
}

bool raft_run::acks_show_consent() const {
  return known.has(role::append_ack) && (known.has(role::append_refusal) ||
                                         announces_consent(known.patterns.at(role::append_ack).front().type));
}

// ---- terms and votes

void raft_run::add_request(const raft_message& request) {
  if (request.part == role::append && !request.body->puts.empty()) {
    possessions[request.from.value].push_back({&request, {&request}});
    for (const auto put : request.body->puts)
      first_appends[put] = first_appends[put] ? first_appends[put] : &request;
  }
  if (!request.term)
    return;
  claim_term(request, *request.term);
  auto& campaign =
      candidacies.try_emplace({*request.term, request.from}, candidacy{request.from, *request.term})
          .first->second;
  auto& first = request.part == role::append ? campaign.first_append : campaign.request;
  first = first ? first : &request;
}

/// Leaves out a vote that may be a pre-vote, or whose term is in doubt.
void raft_run::add_vote(const raft_message& grant) {
  auto requests = requests_of(grant, reply_window());
  const auto pre_votes =
      std::erase_if(requests, [](const auto* item) { return item->part != role::vote_request; });
  if (pre_votes > 0 && pre_votes_look_real_)
    return;
  if (grant.term && !have_one_term(requests))
    std::erase_if(requests, [&](const auto* item) { return item->term != grant.term; });
  if (!have_one_term(requests) || !requests.back()->term || grant.term > requests.back()->term)
    return;
  votes.push_back({&grant, requests.back()});
  claim_term(grant, grant.term.value_or(*requests.back()->term));
}

/// Whether a replica that answers at once, and says when it refuses, has had no reason to ignore any of the
/// appends around this acknowledgement. Then it does not matter that one of them was a heartbeat.
bool raft_run::accepts_whole_burst(const raft_message& ack) const {
  const auto window = reply_window();
  return known.has(role::append_refusal) && reply_delay_ < prompt_reply &&
         std::ranges::all_of(
             arrived_between(ack.from, ack.sent - window, ack.sent),
             [&](const auto* item) { return item->from == ack.to && item->part == role::append; }) &&
         std::ranges::all_of(sent_between(ack.sent - window, ack.sent + window), [&](const auto& item) {
           return item.from != ack.from || item.part == role::append_ack;
         });
}

void raft_run::add_ack(const raft_message& ack) {
  auto appends = requests_of(ack, reply_window());
  if (!have_one_term(appends) || (ack.term && appends.front()->term && ack.term != appends.front()->term))
    return;
  if (const auto term = appends.front()->term)
    claim_term(ack, *term);
  const auto shows_nothing = [](const auto* item) { return item->body->puts.empty(); };
  if (std::ranges::all_of(appends, shows_nothing))
    return;
  if (std::erase_if(appends, shows_nothing) == 0 || accepts_whole_burst(ack))
    possessions[ack.from.value].push_back({&ack, std::move(appends)});
}

void raft_run::claim_term(const raft_message& proof, std::int64_t term) {
  auto& claims = terms_[proof.from.value];
  if (claims.empty() || term > claims.back().term ||
      observed.has_restarted(proof.from, claims.back().proof->sent, proof.sent))
    claims.push_back({&proof, term});
}

void raft_run::count_votes() {
  auto by_arrival = votes;
  std::ranges::stable_sort(by_arrival, {}, [](const vote& item) { return item.grant->arrival; });
  for (const auto& [grant, request] : by_arrival) {
    auto& campaign = candidacies.at({*request->term, request->from});
    if (!grant->is_delivered() || std::ranges::count(campaign.votes, grant->from, &message::from) > 0)
      continue;
    campaign.votes.push_back(grant);
    if (campaign.votes.size() + 1 == observed.majority())
      campaign.majority_at = grant->arrival;
  }
}

bool raft_run::shows_leaders() const {
  return known.has(role::vote_request) && !known.doubts.contains(role::append) &&
         (known.has(role::append) || std::ranges::none_of(observed.puts, &operation::ok));
}

const raft_message* raft_run::last_heard(const raft_message& request) const {
  const auto inputs = arrived_between(request.from, {}, request.sent - 1ms);
  const auto last = std::find_if(inputs.rbegin(), inputs.rend(), [](const auto* item) {
    return item->part == role::append || item->part == role::vote_request;
  });
  const auto* own = term_of(request.from, request.sent - 1ns);
  if (last == inputs.rend() || (*last)->part != role::append)
    return nullptr;
  return own && own->proof->is_campaign() && own->proof->sent > (*last)->arrival ? nullptr : *last;
}

const term_claim* raft_run::term_of(replica_id replica, instant time) const {
  stop_if_asked();
  const auto& claims = terms_[replica.value];
  const auto later =
      std::ranges::upper_bound(claims, time, {}, [](const auto& item) { return item.proof->sent; });
  if (later == claims.begin() || observed.has_restarted(replica, std::prev(later)->proof->sent, time))
    return nullptr;
  return &*std::prev(later);
}

const candidacy* raft_run::leadership_of(replica_id replica, instant time) const {
  const auto* claim = term_of(replica, time);
  const auto found = claim ? candidacies.find({claim->term, replica}) : candidacies.end();
  return found != candidacies.end() && found->second.leads_from() <= time ? &found->second : nullptr;
}

bool raft_run::has_won(const candidacy& campaign) const {
  return campaign.first_append || (campaign.majority_at != never &&
                                   leadership_of(campaign.replica, campaign.majority_at) == &campaign);
}

std::optional<std::int64_t> raft_run::term_of(const raft_message& append) const {
  const auto* leader = append.term ? nullptr : leadership_of(append.from, append.sent);
  return leader ? leader->term : append.term;
}

/// A term below the sender's own may be that of an entry.
bool raft_run::is_stale(const raft_message& append) const {
  if (append.part != role::append || !append.term || !append.is_delivered())
    return false;
  const auto* receiver = term_of(append.to, append.arrival - 1ns);
  const auto* sender = term_of(append.from, append.sent);
  return receiver && sender && receiver->term > *append.term && sender->term == *append.term;
}

bool raft_run::was_refused(const raft_message& append) const {
  if (!known.has(role::append_ack) || !is_stale(append))
    return false;
  const auto window = wide_reply_window();
  for (const auto& reply : sent_between(append.arrival, never)) {
    if (reply.from != append.to)
      continue;
    if (observed.time_awake(reply.from, append.arrival, reply.sent) > window)
      break;
    if (reply.to == append.from && (reply.part == role::append_ack || reply.part == role::other))
      return false;
  }
  return true;
}

// ---- relays

/// It has come just before the reply and with its value, from a leader that was sent the request's key.
const raft_message* raft_run::find_relayed_answer(const operation& request) const {
  const auto& last = request.attempts.back();
  const auto relay = last.request.to;
  if (last.result == attempt::answer::none || last.reply.from != relay || !last.request.is_delivered())
    return nullptr;
  const auto returned = request.is_put ? std::nullopt : observed.put_of(request.value);
  const auto is_written = [&](put_index put) { return observed.puts[put] == &request; };
  const auto is_key = [&](const field& member) { // Maelstrom's keys are small numbers, like terms
    return member.text == request.key && (!member.number || name_has(words_of(member.name), {"key", "_k_"}));
  };
  const auto is_request = [&](const raft_message* item) {
    return item->from == relay && item->part == role::other &&
           std::ranges::any_of(item->body->fields, is_key);
  };
  const auto inputs = arrived_between(relay, last.reply.sent - prompt_reply, last.reply.sent);
  const auto found = std::find_if(inputs.rbegin(), inputs.rend(), [&](const raft_message* item) {
    return item->part == role::other && !item->is_relayed_answer &&
           (returned ? item->body->puts == std::vector{*returned}
                     : std::ranges::all_of(item->body->puts, is_written)) &&
           leadership_of(item->from, item->sent) &&
           std::ranges::any_of(arrived_between(item->from, last.request.arrival, item->sent), is_request);
  });
  return found == inputs.rend() ? nullptr : *found;
}

const message& raft_run::origin_of(const message& reply) const {
  const auto found = relayed_answers_.find(reply.serial);
  return found == relayed_answers_.end() ? reply : *found->second;
}

bool raft_run::proposes(const raft_message& item, put_index put) const {
  if (!item.body->carries(put))
    return false;
  if (item.part == role::append)
    return !item.entries() || std::ranges::count(*item.entries(), put) > 0;
  return (item.part == role::other || passes_on(item, *observed.puts[put])) && !item.is_relayed_answer &&
         item.body->type != "read_ok" && std::ranges::none_of(item.body->fields, [&](const field& member) {
           return member.text == "read_ok" ||
                  (member.name.ends_with("from") && member.text == observed.puts[put]->value);
         });
}

// ---- where a put can be

bool raft_run::is_new_in_term(put_index put, const raft_message& append) const {
  const auto* leader = leadership_of(append.from, append.sent);
  return leader && leader->term == term_of(append) && first_appends[put]->from == append.from &&
         observed.puts[put]->first_sent() >= leader->first_message().sent;
}

/// A snapshot shows values and is acknowledged, so it can be recognized as a further type of append.
static bool may_be_snapshot(const protocol& known, const raft_message& item) {
  if (item.part != role::append || item.body->puts.empty())
    return item.part == role::other;
  return known.has(position::prev_index)
             ? !item.read(position::prev_index)
             : std::ranges::any_of(known.patterns.at(role::append), [&](const pattern& other) {
                 return !other.entries.empty() && other.entries != item.matched->entries;
               });
}

/// Ids and names of operations are short. But a message of an unknown role, or one with entries of which
/// none can be read, gets the benefit of any doubt.
bool raft_run::may_carry(const raft_message& item, put_index put) const {
  const bool is_obscure = item.part == role::other ||
                          (item.part == role::append && !item.is_heartbeat && item.body->puts.empty());
  // A snapshot does not show a value that was overwritten.
  const auto overwrites = [&](put_index other) {
    return observed.puts[other]->key == observed.puts[put]->key;
  };
  if (may_be_snapshot(known, item) && std::ranges::any_of(item.body->puts, overwrites) &&
      leadership_of(item.from, item.sent))
    return true;
  return !shows_values || !first_appends[put] || item.body->carries(put) ||
         item.body->undecoded_bytes > (is_obscure ? max_name_bytes : max_id_bytes);
}

raft_run::spread& raft_run::spread_of(put_index put) const {
  const auto [position, is_new] = spreads_.try_emplace(put);
  auto& result = position->second;
  if (!is_new)
    return result;
  const auto& request = *observed.puts[put];
  result.known = result.stored = std::vector(observed.replicas, never);
  for (const auto& sent : request.attempts) {
    auto& earliest = result.known[sent.request.to.value];
    earliest = std::min(earliest, sent.request.arrival);
  }
  if (const auto* ok = request.ok())
    result.stored[ok->from.value] = ok->sent;
  result.next = messages.size() - sent_between(request.first_sent(), never).size();
  return result;
}

/// A replica that has the put only from a client counts once it passes the put on, or acknowledges it.
bool raft_run::may_have(replica_id replica, put_index put, instant time) const {
  auto& times = spread_of(put);
  const auto lower = [](instant& bound, instant at) { bound = std::min(bound, at); };
  for (; times.next < messages.size() && messages[times.next].sent <= time; ++times.next) {
    const auto& item = messages[times.next];
    const auto known_since = times.known[item.from.value];
    if (!item.body->carries(put) && (known_since > item.sent || !may_carry(item, put)))
      continue;
    lower(times.stored[item.from.value], item.sent);
    if (item.arrival < times.stored[item.to.value] && !was_refused(item))
      times.stored[item.to.value] = item.arrival;
    lower(times.known[item.to.value], item.arrival);
  }
  return times.stored[replica.value] <= time;
}

std::vector<replica_id> raft_run::who_may_have(put_index put, instant time) const {
  auto found = observed.replica_ids();
  std::erase_if(found, [&](replica_id replica) { return !may_have(replica, put, time); });
  return found;
}

} // namespace troupe::diagnosis
