// Scenario statements that control message delivery, and the recording of client replies.

#include "testkit/cluster/scenarios/player.hpp"

#include "testkit/check/history/from_command.hpp"

#include <algorithm>

namespace troupe::script {

namespace {

/// More than any scenario needs. An endless message exchange is a bug in the replicas.
constexpr std::size_t most_deliveries = 100'000;

} // namespace

void player::note(replica_id from, replica_id to, std::string_view bytes, fate f) {
  std::string error;
  const auto envelope = wire::parse_envelope(bytes, error);
  if (!envelope)
    return;
  if (is_client(to))
    return note_answer(from, to, *envelope);
  if (is_client(from))
    return tell(fmt::format("client -> {}  {} {}", spell(to), envelope->type, envelope->mid.value_or("")));
  auto message = try_decode(to, bytes);
  if (!message) // called from an actor, so must not throw; a statement that needs the message fails later
    return;
  sent_.push_back({from, to, std::move(*message)});
  tell(fmt::format("{} -> {}  {}{}", spell(from), spell(to), describe(sent_.back().message),
                   f == fate::cut ? "  (lost: the link is cut)" : ""));
}

/// Returns `ok`, `ok VALUE`, or the value that a failed compare-and-swap found.
std::string player::describe_ok(const wire::envelope& answer) const {
  const auto* request = cluster_.find_request(answer.mid.value_or(""));
  if (!request)
    return "ok";
  auto told = history::from_command(request->command);
  if (!told)
    return "ok " + history::readable(answer.answer);
  history::note_answer(*told, answer.answer);
  if (!told->applied)
    return fmt::format("mismatch, found {}", told->result.value_or(""));
  return told->result ? fmt::format("ok {}", *told->result) : "ok";
}

void player::note_answer(replica_id from, replica_id, const wire::envelope& answer) {
  std::string text;
  switch (answer.kind) {
  case wire::message_kind::ok:
    text = describe_ok(answer);
    break;
  case wire::message_kind::redirect:
    text = fmt::format("redirect to {}", number_of(answer.leader));
    break;
  case wire::message_kind::fail:
    text = "fail";
    break;
  case wire::message_kind::hello:
  case wire::message_kind::other:
    text = answer.type;
    break;
  }
  tell(fmt::format("{} -> client  {} {}", spell(from), answer.mid.value_or(""), text));
  answers_[answer.mid.value_or("")].push_back(std::move(text));
}

std::optional<peer_message> player::try_decode(replica_id to, std::string_view bytes) {
  auto decoded = codecs_[to.value].decode(bytes);
  auto* m = std::get_if<wire::from_peer>(&decoded);
  return m ? std::optional(std::move(m->message)) : std::nullopt;
}

peer_message player::decode(replica_id to, std::string_view bytes) {
  auto m = try_decode(to, bytes);
  if (!m)
    fail("a valid peer message", fmt::format("malformed message to {}: {}", spell(to), bytes));
  return std::move(*m);
}

/// In-flight messages on a cut link stay queued until it heals.
bool player::is_reachable(const held_message& m) { return !cluster_.network().is_cut(m.from, m.to); }

std::vector<std::uint64_t> player::find(const selection& s, bool reachable_only) {
  std::vector<std::uint64_t> found;
  for (const auto& m : cluster_.network().held()) {
    const auto [known, is_new] = decoded_.try_emplace(m.number);
    if (is_new)
      known->second = decode(m.to, m.bytes);
    if (s.matches(m.from, m.to, known->second) && (!reachable_only || is_reachable(m)))
      found.push_back(m.number);
  }
  if (s.which == picked::oldest && !found.empty())
    found.erase(found.begin() + 1, found.end());
  if (s.which == picked::newest && !found.empty())
    found.erase(found.begin(), found.end() - 1);
  return found;
}

std::vector<std::uint64_t> player::find_some(const selection& s, bool reachable_only) {
  auto found = find(s, reachable_only);
  // Naming a type asserts that such a message exists. Otherwise the scenario would silently test something
  // else.
  if (found.empty() && !s.types.empty())
    fail("at least one matching message in flight", on_the_way());
  return found;
}

player::held_message player::take(std::uint64_t number) {
  decoded_.erase(number);
  return cluster_.network().take(number);
}

const player::held_message& player::look_at(std::uint64_t number) {
  const auto& held = cluster_.network().held();
  return *std::find_if(held.begin(), held.end(), [&](const auto& m) { return m.number == number; });
}

std::string player::on_the_way() {
  std::string text;
  for (const auto& m : cluster_.network().held()) {
    const auto message = try_decode(m.to, m.bytes);
    text += fmt::format("{}{} -> {} {}", text.empty() ? "" : "; ", spell(m.from), spell(m.to),
                        message ? message_types()[message->index()] : "(malformed)");
  }
  return text.empty() ? "no messages in flight" : text;
}

void player::hand_over(const held_message& m) {
  tell(fmt::format("{} <- {}  {}{}", spell(m.to), spell(m.from), describe(decode(m.to, m.bytes)),
                   cluster_.running(m.to) ? "" : "  (lost: replica is down)"));
  cluster_.deliver(m.to, m.bytes, cluster_.now());
  settle();
}

/// Does not deliver messages that are sent in response.
void player::deliver_what_is_there(const selection& s, bool backwards) {
  auto found = find(s, true);
  if (backwards)
    std::reverse(found.begin(), found.end());
  for (auto number : found)
    hand_over(take(number));
}

void player::deliver_until_none_is_left(const selection& s, bool backwards) {
  for (std::size_t i = 0; i < most_deliveries; ++i) {
    const auto found = find(s, true);
    if (found.empty())
      return;
    hand_over(take(backwards ? found.back() : found.front()));
    if (s.which != picked::all)
      return;
  }
  fail(fmt::format("quiescence within {} messages", most_deliveries), on_the_way());
}

void player::carry_out(const deliver& a) {
  find_some(a.messages, true);
  a.only_now ? deliver_what_is_there(a.messages, a.backwards)
             : deliver_until_none_is_left(a.messages, a.backwards);
}

void player::carry_out(const drop& a) {
  for (auto number : find_some(a.messages, false))
    take(number);
}

void player::carry_out(const repeat& a) {
  for (auto number : find_some(a.messages, true))
    hand_over(held_message(look_at(number)));
}

void player::carry_out(const keep& a) {
  for (auto number : find_some(a.messages, false))
    kept_[a.name].push_back(look_at(number));
}

void player::carry_out(const replay& a) {
  for (const auto& m : kept_[a.name])
    hand_over(m);
}

void player::carry_out(const count_anew&) { sent_.clear(); }

} // namespace troupe::script
