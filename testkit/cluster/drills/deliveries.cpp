// Drill statements that control message delivery, and the recording of client replies.

#include "testkit/cluster/drills/runner.hpp"

#include <algorithm>

namespace troupe::testkit::drills {

namespace {

/// More than any drill needs. An endless message exchange is a bug in the replicas.
constexpr std::size_t max_deliveries = 100'000;

/// Returns `ok`, `ok VALUE`, or the value that a failed compare-and-swap found.
std::string describe_ok(const command& sent, const std::string& value) {
  if (sent[0] == "CAS" && value != sent[2])
    return "mismatch, found " + value;
  return sent[0] == "GET" ? "ok " + value : "ok";
}

} // namespace

void runner::on_message(replica_id from, replica_id to, std::string_view bytes, delivery_status status) {
  if (status == delivery_status::held && current_.delivers)
    schedule_arrival(sim_.network().held_view().back().number);
  std::string error;
  const auto envelope = json::parse_envelope(bytes, error);
  if (!envelope)
    return;
  if (is_client(to))
    return on_reply(from, *envelope);
  if (is_client(from)) {
    const auto mid = envelope->mid.value_or("");
    if (cluster_.running(to)) {
      unanswered_[{mid, to}] = sim_.at(to).incarnation();
      lost_mids_.erase(mid);
    } else if (const auto* const request = cluster_.find_request(mid)) {
      narrate(
          {.text = fmt::format("{} does not receive {}", number_of(to), describe_command(request->command)),
           .reason = "it is down, and a client that gets no reply must try another replica (section 8)"});
    }
    return log_event(fmt::format("client -> {}  {} {}", format_id(to), envelope->type, mid));
  }
  auto message = try_decode(to, bytes);
  if (!message) // called from an actor, so must not throw; a statement that needs the message fails later
    return;
  sent_.push_back({from, to, std::move(*message)});
  if (options_.narrator)
    narrate_message(sent_.back(), status);
  log_event(fmt::format("{} -> {}  {}{}", format_id(from), format_id(to), describe(sent_.back().message),
                        status == delivery_status::partitioned ? "  (lost: the link is cut)" : ""));
}

void runner::on_reply(replica_id from, const json::envelope& reply) {
  const auto mid = reply.mid.value_or("");
  const auto* const request = cluster_.find_request(mid);
  auto text = reply.type;
  if (reply.kind == json::message_kind::redirect)
    text = fmt::format("redirect to {}", number_of(reply.leader));
  else if (reply.kind == json::message_kind::ok && request)
    text = describe_ok(request->command, reply.value.value_or(""));
  log_event(fmt::format("{} -> client  {} {}", format_id(from), mid, text));
  const bool is_repeat = reply.kind == json::message_kind::ok && std::ranges::contains(replies_[mid], text);
  if (request)
    narrate_reply(from, *request, text, is_repeat);
  unanswered_.erase({mid, from});
  if (!is_repeat)
    repliers_[mid] = from;
  replies_[mid].push_back(std::move(text));
}

std::optional<peer_message> runner::try_decode(replica_id to, std::string_view bytes) {
  auto decoded = codecs_[to.value].decode(bytes);
  auto* from_peer = std::get_if<json::from_peer>(&decoded);
  return from_peer ? std::optional(std::move(from_peer->message)) : std::nullopt;
}

peer_message runner::decode(replica_id to, std::string_view bytes) {
  auto message = try_decode(to, bytes);
  if (!message)
    fail("a valid peer message", fmt::format("malformed message to {}: {}", format_id(to), bytes));
  return std::move(*message);
}

/// In-flight messages on a cut link stay queued until it heals.
bool runner::is_reachable(const held_message& message) {
  return !cluster_.network().is_cut(message.from, message.to);
}

std::vector<std::uint64_t> runner::find(const message_filter& filter, bool reachable_only) {
  std::vector<std::uint64_t> found;
  for (const auto& message : sim_.network().held_view()) {
    const auto [cached, is_new] = decoded_.try_emplace(message.number);
    if (is_new)
      cached->second = decode(message.to, message.bytes);
    if (filter.matches(message.from, message.to, cached->second) &&
        (filter.number == 0 || filter.number == message.number) && (!reachable_only || is_reachable(message)))
      found.push_back(message.number);
  }
  if (filter.pick == pick_mode::oldest && !found.empty())
    found.erase(found.begin() + 1, found.end());
  if (filter.pick == pick_mode::newest && !found.empty())
    found.erase(found.begin(), found.end() - 1);
  return found;
}

std::vector<std::uint64_t> runner::find_required(const message_filter& filter, bool reachable_only) {
  auto found = find(filter, reachable_only);
  if (found.empty() && filter.number != 0)
    fail(fmt::format("message {} in flight", filter.number),
         find(filter, false).empty() ? "there is no such message" : "its link is cut");
  // Naming a type asserts that such a message exists. Otherwise the drill would silently test something
  // else.
  if (found.empty() && !filter.types.empty())
    fail("at least one matching message in flight", describe_in_flight());
  return found;
}

runner::held_message runner::take(std::uint64_t number) {
  decoded_.erase(number);
  message_reasons_.erase(number);
  return cluster_.network().take(number);
}

const runner::held_message& runner::peek(std::uint64_t number) {
  return *std::ranges::find(sim_.network().held_view(), number, &held_message::number);
}

std::string runner::describe_in_flight() {
  std::string text;
  for (const auto& held : sim_.network().held_view()) {
    const auto message = try_decode(held.to, held.bytes);
    text += fmt::format("{}{} -> {} {} (message {})", text.empty() ? "" : "; ", format_id(held.from),
                        format_id(held.to), message ? message_types()[message->index()] : "(malformed)",
                        held.number);
  }
  return text.empty() ? "no messages in flight" : text;
}

void runner::deliver_message(const held_message& message) {
  log_event(fmt::format("{} <- {}  {}{}", format_id(message.to), format_id(message.from),
                        describe(decode(message.to, message.bytes)),
                        cluster_.running(message.to) ? "" : "  (lost: replica is down)"));
  cluster_.deliver(message, cluster_.now());
  run_until_idle();
}

void runner::deliver_until_quiescent(const message_filter& filter, bool backwards) {
  std::uint64_t end_of_wave = 0; // the messages that were in flight together are drawn together
  for (std::size_t i = 0; i < max_deliveries; ++i) {
    const auto found = find(filter, true);
    if (found.empty())
      return;
    const auto number = backwards ? found.back() : found.front();
    if (number > end_of_wave) {
      end_round(true);
      end_of_wave = found.back();
    }
    deliver_message(take(number));
    if (filter.pick != pick_mode::all)
      return;
  }
  fail(fmt::format("quiescence within {} messages", max_deliveries), describe_in_flight());
}

void runner::execute(const deliver& step) {
  auto in_flight = find_required(step.messages, true);
  if (!step.in_flight_only)
    return deliver_until_quiescent(step.messages, step.backwards);
  if (step.backwards)
    std::ranges::reverse(in_flight);
  for (auto number : in_flight)
    deliver_message(take(number));
}

void runner::execute(const drop& step) {
  for (auto number : find_required(step.messages, false)) {
    decoded_.erase(number);
    cluster_.drop(number);
  }
}

void runner::execute(const duplicate& step) {
  for (auto number : find_required(step.messages, true))
    deliver_message(held_message(peek(number)));
}

void runner::execute(const keep& step) {
  for (auto number : find_required(step.messages, false))
    kept_[step.name].push_back(peek(number));
}

void runner::execute(const replay& step) {
  for (const auto& message : kept_[step.name])
    deliver_message(message);
}

void runner::execute(const reset_counters&) { sent_.clear(); }

} // namespace troupe::testkit::drills
