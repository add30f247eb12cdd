// Recognizes a replica's protocol from what its messages do. The replica may have bugs, so each test asks
// what is usual, and not what is always true. docs/design/diagnosis.md has the reasons.

#include "testkit/diagnosis/raft_run.hpp"
#include "testkit/diagnosis/recognition/name_hints.hpp"
#include "testkit/diagnosis/recognition/type_profile.hpp"

#include <cmath>
#include <functional>
#include <tuple>
#include <utility>

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;

/// A replica that puts data into its types has no protocol that could be recognized.
constexpr std::size_t max_types = 64;

// The shares of the examples that a conclusion needs. They leave room for bugs, and for lost messages.
constexpr double min_terms_from_request = 0.6; ///< of the leaders' terms, those in their last request
constexpr double min_broadcast = 0.8;
constexpr double min_rising_terms = 0.7;
constexpr double min_sent_by_leader = 0.6;        ///< of a further type of append that goes to all peers
constexpr double min_single_sent_by_leader = 0.9; ///< of one that goes to single peers
constexpr double min_naming_leader = 0.9;         ///< of such a type, relative to the main one
constexpr double min_extra_naming_leader = 0.5;   ///< of a winner's announcement, beyond its request
constexpr double min_new_candidates = 0.3;        ///< of the terms in which nobody wins
constexpr double min_new_terms = 0.5;             ///< of a candidate's requests, the first in their terms
constexpr double min_usual_flag = 0.75;
constexpr double min_repeating_term = 0.8;
constexpr double min_following_request = 0.8; ///< of a type of reply
constexpr double min_naming_candidate = 0.6;
constexpr double min_telling_field = 0.8; ///< how much more often one of two kinds of reply has it
constexpr double min_relayed = 0.5;       ///< of the messages of a type that show a put
constexpr double min_for_clients = 0.5;   ///< of the messages of a type that only relays
constexpr double max_unrequested_votes = 0.2;
constexpr double max_votes_after_append = 0.7; ///< a winner's first append can overtake half of its votes
constexpr std::size_t min_fruitless_terms = 3;
/// What the name of a term is worth, against a share.
constexpr double name_bonus = 0.5;

/// Messages that are further apart are taken to be unrelated.
constexpr duration max_related_gap = 1s;
/// How long a candidate that never leads is watched for votes.
constexpr duration vote_period = 100ms;

/// The latest message that passes the test and was sent shortly before `time`, or null.
const raft_message* last_before(const raft_run& run, instant time,
                                const std::function<bool(const raft_message&)>& test) {
  const auto earlier = run.sent_between(time - max_related_gap, time);
  const auto found = std::find_if(earlier.rbegin(), earlier.rend(), test);
  return found == earlier.rend() ? nullptr : &*found;
}

/// Counts the messages whose number exceeds all earlier ones. A hit has another sender than the last of
/// those.
void add_new_senders(share& result, const message_list& messages, const std::string& name) {
  for (const message* highest = messages.empty() ? nullptr : messages.front(); const auto* item : messages)
    if (item->body->number(name) > highest->body->number(name))
      result.add(std::exchange(highest, item)->from != item->from);
}

/// A field of one type of message.
struct typed_field {
  std::string type;
  std::string name;
};

/// The evidence that two fields are the terms of a request for votes, and of the appends that follow it.
struct term_link {
  bool is_convincing() const {
    return follows_request.value() >= min_terms_from_request &&
           (is_named || rises.value() >= min_rising_terms);
  }
  double score() const { return is_convincing() ? follows_request.value() + (is_named ? name_bonus : 0) : 0; }

  typed_field request;
  typed_field append;
  bool is_named = false;
  share follows_request{};      ///< of the terms in each sender's appends, those that its last request had
  share rises{};                ///< of the same, those above all earlier ones
  message_list last_requests{}; ///< before each victory
  duration lead_time{0};        ///< the median time from those to the first append
};

/// A type of reply that answers both requests for votes and appends.
struct shared_type {
  std::string type;
  std::string name{}; ///< a field that only one of the two has; empty if they cannot be told apart
  bool marks_acks = false;
};

class recognizer {
 public:
  recognizer(const std::vector<const transcript*>& runs, protocol given)
      : runs_(runs), given_(given), result_(std::move(given)) {
    for (std::size_t run = 0; run < runs.size(); ++run)
      for (const auto& item : runs[run]->peer_messages) {
        auto& lists = types_[item.body->type].by_run;
        lists.resize(runs.size());
        lists[run].push_back(&item);
      }
  }

  protocol run() {
    if (types_.size() > max_types)
      return result_;
    for (auto& [type, profile] : types_) {
      profile_fields(profile);
      for (std::size_t run = 0; run < runs_.size(); ++run)
        measure_fan_out(profile, profile.by_run[run], runs_[run]->replicas);
    }
    remove_padding(types_);
    if (is_open(role::append))
      find_appends();
    if (is_open(role::vote_request))
      result_.has(role::append) ? find_vote_requests() : find_fruitless_vote_requests();
    find_append_terms();
    drop_two_way_types(role::vote_request, "the requests for votes could not be told from their replies");
    if (is_open(role::vote))
      find_votes();
    drop_two_way_types(role::append, "the appends could not be told from their replies");
    if (is_open(role::append_ack))
      find_acks();
    for_each_run([&](const raft_run& run) { result_.reply_delay = run.reply_delay(); });
    result_.timers = measure_timers(runs_, result_);
    return result_;
  }

 private:
  bool is_open(role part) const { return !result_.patterns.contains(part); }
  void add(role part, pattern item) { result_.patterns[part].push_back(std::move(item)); }
  bool has_role(const std::string& type) const {
    return std::ranges::any_of(result_.patterns, [&](const auto& item) {
      return std::ranges::count(item.second, type, &pattern::type) > 0;
    });
  }
  const type_profile& profile_of(const message& item) const { return types_.at(item.body->type); }

  /// Takes a role away from the types that also have its replies, once the later steps no longer need it. The
  /// rules would take each replica that replies for a candidate or a leader.
  void drop_two_way_types(role part, std::string_view doubt) {
    if (is_open(part) || given_.patterns.contains(part) ||
        std::erase_if(result_.patterns.at(part),
                      [&](const pattern& item) { return types_.at(item.type).is_two_way(); }) == 0)
      return;
    result_.doubts[part] = doubt;
    if (!result_.has(part))
      result_.patterns.erase(part);
    if (part == role::vote_request && !given_.patterns.contains(role::pre_vote_request))
      result_.patterns.erase(role::pre_vote_request);
    if (is_open(role::vote_request)) // they may have the type of the appends too
      result_.doubts.emplace(role::vote_request, doubt);
  }

  /// Interprets each run with what is known so far.
  void for_each_run(const std::function<void(const raft_run&)>& visit) const {
    for (const auto* run : runs_)
      visit(raft_run(*run, result_));
  }

  /// The messages that pass the test and come last before the acknowledgements of puts.
  std::vector<raft_message> before_each_ok(const std::function<bool(const raft_message&)>& test) const {
    std::vector<raft_message> found;
    for_each_run([&](const raft_run& run) {
      for (const auto& request : run.observed.operations)
        if (request.is_put && request.ok())
          if (const auto* item = last_before(run, request.ok()->sent, test))
            found.push_back(*item);
    });
    return found;
  }

  // ---- relays: what passes between a client and the leader, through a follower

  /// Whether most of the type's messages that show puts pass the test, with the newest of those.
  bool
  usually_shows(const std::string& type,
                const std::function<bool(const transcript&, const message&, const operation&)>& test) const {
    share result;
    for (std::size_t run = 0; run < runs_.size(); ++run)
      for (const auto* item : types_.at(type).by_run[run])
        if (!item->body->puts.empty() && item->is_delivered())
          result.add(test(*runs_[run], *item, *runs_[run]->puts[item->body->puts.back()]));
    return result.value() > min_relayed;
  }

  /// Whether most of the type's messages show a put, or are their sender's first since a client's request. A
  /// burst counts once.
  bool is_sent_for_clients(const std::string& type) const {
    share result;
    for (std::size_t run = 0; run < runs_.size(); ++run) {
      std::set<std::pair<replica_id, instant>> requests;
      for (const auto& request : runs_[run]->operations)
        for (const auto& sent : request.attempts)
          requests.emplace(sent.request.to, sent.request.arrival);
      std::map<replica_id, instant> latest;
      for (const auto* item : types_.at(type).by_run[run])
        if (const auto since = std::exchange(latest[item->from], item->sent);
            item->sent - since > prompt_reply)
          result.add(!item->body->puts.empty() || requests.upper_bound({item->from, since}) !=
                                                      requests.upper_bound({item->from, item->sent}));
    }
    return result.value() > min_for_clients;
  }

  /// Whether the type has no other job than to pass on the requests of its sender's clients. A reply that
  /// echoes a put mostly comes from another replica, and one that takes puts along is mostly sent without.
  bool only_relays_requests(const std::string& type) const {
    const auto is_from_client = [](const transcript&, const message& item, const operation& put) {
      return passes_on(item, put);
    };
    return usually_shows(type, is_from_client) && is_sent_for_clients(type);
  }

  /// The receiver at once answers a request that has the value.
  bool relays_answers(const std::string& type) const {
    return usually_shows(type, [](const transcript& run, const message& item, const operation& put) {
      return std::ranges::any_of(run.operations, [&](const operation& request) {
        const auto* ok = request.ok();
        return ok && ok->from == item.to && ok->sent >= item.arrival &&
               ok->sent <= item.arrival + prompt_reply && request.value == put.value;
      });
    });
  }

  // ---- appends: what goes to all peers while puts succeed

  /// Whether the replicas take turns to send the type, about once with each value of this rising number.
  static bool has_campaign_terms(const type_profile& profile, const std::string& name) {
    share new_sender, new_term;
    for (const auto& messages : profile.by_run) {
      add_new_senders(new_sender, messages, name);
      std::set<std::tuple<replica_id, replica_id, std::optional<std::int64_t>>> seen;
      for (const auto* item : messages)
        new_term.add(seen.emplace(item->from, item->to, item->body->number(name)).second);
    }
    return new_sender.total >= min_fruitless_terms && new_sender.value() >= min_new_candidates &&
           new_term.value() >= min_new_terms;
  }

  /// Whether the type's senders have usually asked for votes in the same term, with another type.
  bool follows_election(const std::string& type) const {
    const pattern later{type};
    return std::ranges::any_of(types_, [&](const auto& other) {
      return other.first != type && other.second.fans_out() && !sounds_like_pre_vote(other.first) &&
             best_link(other.first, other.second.counters, {&later, 1}).is_convincing();
    });
  }

  /// Whether the type belongs to an election. If a leader sends no heartbeats, elections never stop, and
  /// their messages come just before the answers to puts, as appends would.
  bool is_campaign(const std::string& type) const {
    const auto& profile = types_.at(type);
    if (!profile.put_fields.empty() || name_has(type, {"append", "heart"}))
      return false;
    const auto is_term = [&](const std::string& name) { return has_campaign_terms(profile, name); };
    return name_has(type, {"vot"}) ||
           (std::ranges::any_of(profile.counters, is_term) && !follows_election(type));
  }

  std::optional<std::string> main_append_type() const {
    std::set<std::string> possible;
    for (const auto& [type, profile] : types_)
      if (profile.fans_out() && !is_campaign(type))
        possible.insert(type);
    tally<std::string> counts;
    for (const auto& item :
         before_each_ok([&](const auto& sent) { return possible.contains(sent.body->type); }))
      ++counts[item.body->type];
    if (counts.empty())
      for (const auto& [type, profile] : types_)
        if (profile.fans_out() && !name_has(type, {"vot", "elect"}) &&
            (name_has(type, {"append", "heart"}) || !profile.put_fields.empty()))
          counts[type] = profile.to_many.total;
    return most_frequent(counts);
  }

  /// The share of the type's messages whose sender has just sent one of the other type, and not as a reply.
  double share_following(const std::string& type, const std::string& other) const {
    const auto& profile = types_.at(other);
    share result;
    for (const auto* run : runs_) {
      std::map<replica_id, instant> latest;
      for (const auto& item : run->peer_messages)
        if (item.body->type == other && (!profile.is_two_way() || profile.sent_to_many.contains(&item)))
          latest[item.from] = item.sent;
        else if (item.body->type == type && !run->operations.empty() &&
                 item.sent >= run->operations.front().first_sent())
          result.add(latest.contains(item.from) && item.sent - latest[item.from] <= max_related_gap);
    }
    return result.value();
  }

  bool is_further_append(const std::string& type, const std::string& main_type) const {
    const auto& profile = types_.at(type);
    if (name_has(type, {"vot", "elect"}) || is_campaign(type) ||
        profile.names_itself.value() < min_naming_leader * types_.at(main_type).names_itself.value())
      return false;
    if (profile.fans_out())
      return name_has(type, {"append", "heart"}) || share_following(type, main_type) >= min_sent_by_leader;
    const bool has_term = !profile.counters.empty() && sounds_like_term(profile.counters.front());
    return has_term && !profile.put_fields.empty() && !relays_answers(type) &&
           share_following(type, main_type) >= min_single_sent_by_leader;
  }

  void find_appends() {
    const auto main_type = main_append_type();
    for (const auto& [type, profile] : types_)
      if (main_type && !has_role(type) && (type == main_type || is_further_append(type, *main_type)))
        add(role::append, {.type = type, .entries = most_frequent(profile.put_fields).value_or("")});
  }

  // ---- requests for votes: what a leader has sent before it led, with the same term

  term_link link(const typed_field& request, const typed_field& append) const {
    term_link result{request, append, sounds_like_term(request.name) && sounds_like_term(append.name)};
    // If replies have the type of appends, only its first sender in a term is the leader.
    const bool is_two_way = types_.at(append.type).is_two_way();
    std::vector<duration> lead_times;
    for (const auto* run : runs_) {
      std::map<replica_id, const message*> requests;
      std::set<std::pair<std::int64_t, replica_id>> terms;
      for (const auto& item : run->peer_messages) {
        if (item.body->type == request.type)
          requests[item.from] = &item;
        const auto term = item.body->type == append.type ? item.body->number(append.name) : std::nullopt;
        const auto leader = is_two_way ? no_replica : item.from;
        if (!term || terms.contains({*term, leader}))
          continue;
        const auto* last = requests[item.from];
        if (!terms.empty())
          result.rises.add(*term > terms.rbegin()->first);
        if (last || !terms.empty()) // the first leader may be fixed
          result.follows_request.add(last && last->body->number(request.name) == term);
        if (last && last->body->number(request.name) == term) {
          result.last_requests.push_back(last);
          lead_times.push_back(item.sent - last->sent);
        }
        terms.emplace(*term, leader);
      }
    }
    result.lead_time = percentile(lead_times, 50);
    return result;
  }

  term_link best_link(const std::string& type, const std::vector<std::string>& names,
                      std::span<const pattern> appends) const {
    term_link best;
    for (const auto& append : appends) {
      if (!types_.contains(append.type))
        continue;
      for (const auto& counter :
           append.term.empty() ? types_.at(append.type).counters : std::vector{append.term})
        for (const auto& name : names)
          if (auto next = link({type, name}, {append.type, counter}); next.score() > best.score())
            best = std::move(next);
    }
    return best;
  }

  /// Whether `later` announces a victory. Otherwise it requests votes, and `earlier` pre-votes.
  bool is_announcement(const term_link& later, const std::string& earlier) const {
    const auto& type = later.request.type;
    const bool claims_victory = name_has(type, {"lead", "announc", "won", "win", "victor", "elected"}) ||
                                types_.at(type).names_itself.value() >
                                    types_.at(earlier).names_itself.value() + min_extra_naming_leader;
    return (later.is_convincing() && later.lead_time == 0s) ||
           (claims_victory && !name_has(type, {"vot"}) && !name_has(earlier, {"pre"}));
  }

  /// When a message of the type was first sent: the run, and its serial there.
  std::pair<std::ptrdiff_t, std::uint64_t> first_use_of(const std::string& type) const {
    const auto& lists = types_.at(type).by_run;
    const auto first = std::ranges::find_if(lists, [](const auto& list) { return !list.empty(); });
    return {first - lists.begin(), first->front()->serial};
  }

  /// Takes the last round before a replica leads. If that has no term, an earlier round must not stand in.
  void find_vote_requests() {
    const auto& appends = result_.patterns.at(role::append);
    std::vector<term_link> rounds;
    for (const auto& [type, profile] : types_) {
      if (!profile.fans_out() || has_role(type))
        continue;
      auto found = best_link(type, profile.counters, appends);
      found.request.type = type;
      if (found.is_convincing() || comes_first(type, appends.front().type))
        rounds.push_back(std::move(found));
    }
    // If all campaign at once, replies go to nearly all peers too, but less often than requests do.
    const auto is_broadcast = [&](const term_link& round) {
      return types_.at(round.request.type).to_many.value() >= min_broadcast;
    };
    if (std::ranges::any_of(rounds, is_broadcast))
      std::erase_if(rounds, std::not_fn(is_broadcast));
    std::ranges::sort(rounds, {}, [&](const term_link& round) { return first_use_of(round.request.type); });
    while (rounds.size() > 1 && is_announcement(rounds.back(), rounds[rounds.size() - 2].request.type))
      rounds.pop_back();
    if (!rounds.empty() && rounds.back().is_convincing() && !sounds_like_pre_vote(rounds.back().request.type))
      add_vote_request(rounds.back().request, rounds.back().last_requests);
  }

  /// Without a leader, takes the last step that the replicas reach in turns, with ever higher numbers.
  void find_fruitless_vote_requests() {
    const message* latest = nullptr;
    std::set<std::pair<std::string, flag_values>> seen;
    for (const auto& item : runs_.front()->peer_messages)
      if (profile_of(item).fans_out() && seen.emplace(item.body->type, flags_of(item)).second)
        latest = &item;
    if (!latest)
      return;
    for (const auto& name : profile_of(*latest).counters) {
      share new_sender;
      add_new_senders(new_sender, profile_of(*latest).by_run.front(), name);
      if (new_sender.total >= min_fruitless_terms &&
          (new_sender.value() >= min_new_candidates || name_has(latest->body->type, {"vot"})))
        return add_vote_request({latest->body->type, name}, {latest});
    }
  }

  flag_values flags_of(const message& item) const {
    flag_values values;
    for (const auto& flag : profile_of(item).flags)
      values[flag.first] = flag_value(item, flag.first);
    return values;
  }

  /// Whatever else a replica usually sends to all just before, it may be a request for pre-votes.
  void add_vote_request(const typed_field& term, const message_list& examples) {
    tally<flag_values> variants;
    for (const auto* item : examples)
      ++variants[flags_of(*item)];
    auto where = *most_frequent(variants);
    std::erase_if(where, [&](const auto& flag) {
      share usual;
      for (const auto* item : examples)
        usual.add(flag_value(*item, flag.first) == flag.second);
      return flag.first == term.name || usual.value() < min_usual_flag ||
             types_.at(term.type).flags.at(flag.first).size() == 1;
    });
    add(role::vote_request, {term.type, where, term.name});
    if (!is_open(role::pre_vote_request))
      return;
    if (!where.empty())
      add(role::pre_vote_request, {term.type, {}, term.name});
    for (const auto& [type, profile] : types_)
      if (profile.to_many.value() >= min_broadcast * types_.at(term.type).to_many.value() &&
          !has_role(type) && comes_first(type, term.type))
        add(role::pre_vote_request, {type});
  }

  /// Whether each replica that has sent `other` has sent `type` before.
  bool comes_first(const std::string& type, const std::string& other) const {
    for (const auto* run : runs_) {
      std::set<replica_id> senders;
      for (const auto& item : run->peer_messages)
        if (item.body->type == type)
          senders.insert(item.from);
        else if (item.body->type == other && !senders.contains(item.from))
          return false;
    }
    return true;
  }

  void find_append_terms() {
    if (!result_.has(role::append) || !result_.has_term(role::vote_request))
      return;
    const auto& request = result_.patterns.at(role::vote_request).front();
    for (auto& append : result_.patterns.at(role::append))
      if (append.term.empty())
        append.term = best_link(request.type, {request.term}, {&append, 1}).append.name;
  }

  // ---- replies

  /// The replies of a type that answer requests of this role. Those are all, unless the type is shared.
  pattern narrowed(const std::string& type, role request_role, std::string term = {}) const {
    pattern result{type, {}, std::move(term)};
    if (shared_ && shared_->type == type)
      result.where[shared_->name] =
          (request_role == role::append) == shared_->marks_acks ? "(present)" : "(absent)";
    return result;
  }

  /// The most frequent type and flags among the examples.
  std::optional<pattern> usual_reply(const std::vector<raft_message>& examples) const {
    tally<std::pair<std::string, flag_values>> variants;
    for (const auto& item : examples)
      ++variants[{item.body->type, flags_of(item)}];
    const auto usual = most_frequent(variants);
    return usual ? std::optional(pattern{usual->first, usual->second}) : std::nullopt;
  }

  /// Calls `visit` with each reply of the pattern, and the request that reached its sender last, or null.
  void for_each_reply(const pattern& reply,
                      const std::function<void(const message&, const raft_message*)>& visit) const {
    for_each_run([&](const raft_run& run) {
      for (const auto& item : run.messages)
        if (reply.matches(item))
          visit(item, run.last_request_before(item));
    });
  }

  /// The share of the replies that follow a request of this role without delay.
  double share_answering(const pattern& reply, role request_role) const {
    share result;
    for_each_reply(reply, [&](const message& item, const raft_message* request) {
      result.add(request && request->part == request_role && item.sent - request->arrival <= prompt_reply);
    });
    return result.value();
  }

  /// Sets the field with the shortest name of a term, or else one that repeats the request's term.
  void find_reply_term(pattern& reply) const {
    const auto& counters = types_.at(reply.type).counters;
    std::map<std::string, share> repeats;
    for_each_reply(reply, [&](const message& item, const raft_message* request) {
      for (const auto& name : counters)
        if (request && request->term)
          repeats[name].add(item.body->number(name) == request->term);
    });
    double best = min_repeating_term;
    for (const auto& name : counters)
      if (const auto score = sounds_like_term(name) ? 1 + name_bonus : repeats[name].value(); score > best) {
        best = score;
        reply.term = name;
      }
    reply.where.erase(reply.term);
  }

  /// Whether a message of the pattern is sent before the first one is lost. An append's refusal is not.
  bool occurs_without_faults(const pattern& reply) const {
    return std::ranges::any_of(runs_, [&](const transcript* run) {
      const auto& all = run->peer_messages;
      return std::any_of(all.begin(), std::ranges::find(all, never, &message::arrival),
                         [&](const message& item) { return reply.matches(item); });
    });
  }

  /// The flag that tells consent from refusal; empty if none is known to.
  std::string verdict_flag(const pattern& consent) const {
    const auto& flags = types_.at(consent.type).flags;
    tally<std::string> ranks;
    for (const auto& [name, value] : consent.where) {
      const bool varies = flags.contains(name) && flags.at(name).size() > 1;
      if (value.starts_with('('))
        continue;
      if (sounds_positive(name) || sounds_positive(value) || sounds_negative(name))
        ranks[name] = name_has(name, {"succ", "grant"}) ? 3 : 2;
      else if (name_has(value, {"true"}) ? varies || consent.where.size() == 1 : value == "1" && varies)
        ranks[name] = 1;
    }
    const auto best = most_frequent(ranks);
    return best && (ranks[*best] > 1 || ranks.size() == 1) ? *best : "";
  }

  std::vector<pattern> refusals_for(const pattern& consent, role request_role) const {
    std::vector<pattern> found;
    if (const auto flag = verdict_flag(consent); !flag.empty()) {
      auto values = types_.at(consent.type).flags.at(flag);
      if (values.contains("true") || values.contains("false"))
        values = {"true", "false"};
      values.erase(consent.where.at(flag));
      for (const auto& value : values)
        found.emplace_back(narrowed(consent.type, request_role, consent.term)).where[flag] = value;
      return found;
    }
    for (const auto& [type, profile] : types_)
      if (!has_role(type) && !sounds_positive(type) &&
          share_answering({type}, request_role) >= min_following_request &&
          (sounds_negative(type) || (profile.put_fields.empty() && !occurs_without_faults({type}))))
        find_reply_term(found.emplace_back(pattern{type}));
    return found;
  }

  void add_refusals(role part, std::vector<pattern> refusals) {
    if (is_open(part) && !refusals.empty())
      result_.patterns[part] = std::move(refusals);
  }

  // ---- votes: what a winner has received from the peers that it asked

  /// A leader that blocks may wake up, send appends, and campaign at once. The first replies are then no
  /// votes.
  static bool answers_only_campaign(const raft_run& run, const raft_message& reply) {
    const auto* request = run.last_request_before(reply);
    return request && request->part == role::vote_request &&
           std::ranges::none_of(
               run.arrived_between(reply.from, request->arrival - prompt_reply, reply.sent),
               [&](const auto* item) { return item->part == role::append && item->from == reply.to; });
  }

  std::vector<raft_message> replies_to_winners() const {
    std::vector<raft_message> found;
    for_each_run([&](const raft_run& run) {
      for (const auto& [key, campaign] : run.candidacies) {
        if (!campaign.request || (!campaign.first_append && result_.has(role::append)))
          continue;
        const auto end =
            campaign.first_append ? campaign.first_append->sent : campaign.request->sent + vote_period;
        std::set<std::pair<replica_id, std::string_view>> seen;
        for (const auto& item : run.sent_between(campaign.request->sent, end))
          if (item.to == campaign.replica && item.arrival <= end && item.part == role::other &&
              answers_only_campaign(run, item) && seen.emplace(item.from, item.body->type).second)
            found.push_back(item);
      }
    });
    return found;
  }

  /// Whether a number grows with its sender's log. One that told a refusal would be small, or go up and down.
  bool only_grows(const std::string& type, const std::string& name) const {
    constexpr std::int64_t min_largest = 10; // more than any id or code
    std::int64_t largest = 0;
    bool has_risen = false, has_fallen = false;
    for (const auto* run : runs_) {
      std::map<replica_id, std::int64_t> latest;
      for (const auto& item : run->peer_messages)
        if (const auto found = std::ranges::find(item.body->fields, name, &field::name);
            item.body->type == type) {
          const auto number =
              found == item.body->fields.end() ? -1 : static_cast<std::int64_t>(found->number.value_or(-1));
          const auto before = std::exchange(latest.try_emplace(item.from, number).first->second, number);
          has_risen = has_risen || number > before;
          has_fallen = has_fallen || number < before || number < 0;
          largest = std::max(largest, number);
        }
    }
    return has_risen && !has_fallen && largest >= min_largest;
  }

  /// Whether the pattern leaves no field in which a refusal could hide.
  bool is_plain(const pattern& vote, const message& example) const {
    const auto& request = result_.patterns.at(role::vote_request).front();
    const auto is_explained = [&](const field& item) {
      const auto value = vote.where.contains(item.name) ? vote.where.at(item.name) : "";
      return is_envelope(item.name) || item.name == vote.term ||
             types_.at(vote.type).padding.contains(item.name) ||
             types_.at(vote.type).put_fields.contains(item.name) ||
             flag_value(example, item.name) == "(sender)" || value == "(receiver)" ||
             (!value.empty() && (!item.number || request.where.contains(item.name))) ||
             sounds_like_log(item.name) || name_has(item.name, {"mid", "uuid", "seq", "time"}) ||
             only_grows(vote.type, item.name);
    };
    return !verdict_flag(vote).empty() || announces_consent(vote.type) ||
           std::ranges::all_of(example.body->fields, is_explained);
  }

  /// Adds the fields that usually name the candidate, because a refusal may differ only in them.
  void require_candidate(pattern& vote, const std::vector<raft_message>& examples) const {
    auto names = types_.at(vote.type).counters;
    std::erase_if(names, [](const auto& name) { return !name_has(name, {"for", "cand", "choice"}); });
    if (verdict_flag(vote).empty())
      names.emplace_back("leader");
    for (const auto& name : names) {
      share names_candidate;
      for (const auto& item : examples)
        names_candidate.add(pattern{vote.type, {{name, "(receiver)"}}}.matches(item));
      if (names_candidate.value() >= min_naming_candidate && name != vote.term)
        vote.where[name] = "(receiver)";
    }
  }

  /// A flag of any name that says no counts, unless it marks pre-votes, or another one says yes.
  bool sounds_like_refusal(const pattern& reply) const {
    const auto marks_pre_votes = [&](const std::string& name) {
      return sounds_like_pre_vote(name) ||
             (result_.has(role::vote_request) &&
              result_.patterns.at(role::vote_request).front().where.contains(name));
    };
    bool says_no = false;
    bool says_yes = announces_consent(reply.type);
    for (const auto& [name, value] : reply.where) {
      const bool is_verdict =
          sounds_positive(name) || words_of(name) == "_vote_" || words_of(name) == "_voted_";
      if (sounds_negative(name) ? value == "true" : is_verdict && (sounds_negative(value) || value == "0"))
        return true;
      says_no = says_no || (sounds_negative(value) && !sounds_negative(name) && !marks_pre_votes(name));
      says_yes = says_yes || name_has(value, {"true"}) || sounds_positive(value);
    }
    return sounds_negative(reply.type) || (says_no && !says_yes);
  }

  /// The messages of the pattern that follow an append, and no request for votes.
  message_list replies_to_appends(const pattern& reply, share& unrequested) const {
    message_list found;
    for_each_run([&](const raft_run& run) {
      for (std::size_t i = 0; i < run.messages.size(); ++i) {
        auto item = run.messages[i];
        if (!reply.matches(item))
          continue;
        item.part = role::vote;
        const auto* last = run.last_request_before(item);
        unrequested.add(last && last->part == role::append && run.requests_of(item, max_related_gap).empty());
        if (unrequested.hits > found.size())
          found.push_back(&run.observed.peer_messages[i]);
      }
    });
    return found;
  }

  /// Sets `shared_` if what looks like a vote also acknowledges appends.
  void find_shared_type(const pattern& vote, const std::vector<raft_message>& votes) {
    share unrequested;
    const auto acks = replies_to_appends({vote.type}, unrequested);
    if (unrequested.value() <= max_unrequested_votes &&
        share_answering(vote, role::append) <= max_votes_after_append)
      return;
    shared_ = {vote.type};
    std::map<std::string, std::pair<std::size_t, std::size_t>> counts; // in acknowledgements, and in votes
    for (const auto* item : acks)
      for (const auto& member : item->body->fields)
        ++counts[member.name].first;
    for (const auto& item : votes)
      for (const auto& member : item.body->fields)
        ++counts[member.name].second;
    for (const auto& [name, count] : counts)
      if (const auto difference =
              share{count.first, acks.size()}.value() - share{count.second, votes.size()}.value();
          !acks.empty() && std::abs(difference) >= min_telling_field)
        shared_ = {vote.type, name, difference > 0};
  }

  void find_votes() {
    auto examples = replies_to_winners();
    const auto any_reply = usual_reply(examples);
    // A faulty candidate may win with refusals.
    std::erase_if(examples, [&](const auto& item) {
      return sounds_like_refusal({item.body->type, flags_of(item)});
    });
    auto vote = usual_reply(examples);
    if (!vote)
      return add_refusals(role::vote_refusal, any_reply ? std::vector{*any_reply} : std::vector<pattern>());
    const auto& example =
        *std::ranges::find_if(examples, [&](const auto& item) { return vote->matches(item); });
    find_shared_type(*vote, examples);
    if (shared_ && !shared_->name.empty())
      vote->where.merge(narrowed(vote->type, role::vote_request).where);
    find_reply_term(*vote);
    require_candidate(*vote, examples);
    if (shared_ && shared_->name.empty()) {
      result_.doubts[role::vote] = "votes could not be told from acknowledgements";
    } else if (!is_plain(*vote, example)) {
      result_.doubts[role::vote] = "votes could not be told from refusals";
    } else {
      add(role::vote, *vote);
      add_refusals(role::vote_refusal, refusals_for(*vote, role::vote_request));
    }
  }

  // ---- acknowledgements: what reaches a leader before a put succeeds

  /// The messages without a role that usually follow an append.
  std::vector<pattern> possible_acks() const {
    std::vector<pattern> found;
    for (const auto& [type, profile] : types_) {
      const bool is_taken = shared_ && shared_->type == type ? shared_->name.empty() : has_role(type);
      share follows_append;
      if (!is_taken && !profile.fans_out() && !is_client_type(type) && !only_relays_requests(type))
        for_each_reply(narrowed(type, role::append), [&](const message&, const raft_message* request) {
          follows_append.add(request && request->part == role::append);
        });
      if (follows_append.value() >= min_following_request)
        found.push_back(narrowed(type, role::append));
    }
    return found;
  }

  void find_acks() {
    const auto is_reply = [replies = possible_acks()](const raft_message& item) {
      return std::ranges::any_of(replies, [&](const pattern& reply) { return reply.matches(item); });
    };
    auto examples = before_each_ok(is_reply);
    if (examples.empty()) // the leader never answers
      for_each_run([&](const raft_run& run) {
        std::ranges::copy_if(run.messages, std::back_inserter(examples), is_reply);
      });
    auto ack = usual_reply(examples);
    if (!ack || sounds_like_refusal(*ack))
      return;
    if (sounds_positive(verdict_flag(*ack))) // the other flags may only tell heartbeats from entries
      std::erase_if(ack->where, [](const auto& flag) {
        return flag.second == "(absent)" || (!sounds_positive(flag.first) && !sounds_negative(flag.first));
      });
    ack->where.merge(narrowed(ack->type, role::append).where);
    find_reply_term(*ack);
    add(role::append_ack, *ack);
    add_refusals(role::append_refusal, refusals_for(*ack, role::append));
  }

  const std::vector<const transcript*>& runs_;
  const protocol given_;
  protocol result_;
  std::map<std::string, type_profile> types_;
  std::optional<shared_type> shared_;
};

} // namespace

protocol recognize(const std::vector<const transcript*>& runs, protocol given) {
  return runs.empty() ? given : recognizer(runs, std::move(given)).run();
}

} // namespace troupe::diagnosis
