#include "app/sim/network_tracer.hpp"

#include <algorithm>

namespace troupe::sim {

namespace {

bool is_delivered(const course::action_list& actions, replica_id to) {
  return std::any_of(actions.begin(), actions.end(), [to](const course::action& action) {
    const auto* delivery = std::get_if<course::deliver>(&action);
    return delivery && delivery->to == to;
  });
}

} // namespace

void network_tracer::record_delivery(const course::deliver& delivery, instant now) {
  if (recorder_)
    record(to_string(delivery.to), "sent", delivery.bytes, now);
}

void network_tracer::record_drops_and_replies(std::string_view bytes, const course::action_list& actions,
                                              instant now) {
  const auto type = trace::peek_member(bytes, "type");
  if (!recorder_ || (type == "hello" && simulation_.consumes(json::message_kind::hello)))
    return;
  const auto from = trace::peek_member(bytes, "src");
  const auto to = trace::peek_member(bytes, "dst");
  const auto sender = live_sender(from);
  const auto record_final = [&](std::string_view recipient, std::string_view status) {
    const trace::context_scope scope(trace::current);
    record(recipient, status, bytes, now);
  };
  if (type == "ok" || type == "redirect" || type == "fail")
    return record_final(to, sender ? "sent" : "dead");
  for (auto id : simulation_.replicas()) {
    const auto name = to_string(id);
    if (name != from && (to == to_string(no_replica) || to == name) && !is_delivered(actions, id))
      record_final(name, drop_reason(sender, id));
  }
}

/// Returns nullopt for a killed replica, because the simulator ignores its remaining messages.
std::optional<replica_id> network_tracer::live_sender(std::string_view name) const {
  for (auto id : simulation_.replicas())
    if (to_string(id) == name && simulation_.is_alive(id))
      return id;
  return std::nullopt;
}

/// Follows the order of the simulator's checks. Random drops cannot be observed here, so a dropped message
/// from or to a dead replica is recorded as "dead".
std::string_view network_tracer::drop_reason(std::optional<replica_id> from, replica_id to) const {
  if (from && simulation_.separated(*from, to))
    return "partitioned";
  return from && simulation_.is_alive(to) ? "lost" : "dead";
}

void network_tracer::record_event(const course::log_message& event) {
  if (recorder_)
    recorder_->record_event("fault", "", event.text, event.at);
}

void network_tracer::record(std::string_view to, std::string_view status, std::string_view bytes,
                            instant now) {
  const auto mid = trace::peek_member(bytes, "MID");
  recorder_->record_event({trace::peek_member(bytes, "src"), to, status, trace::peek_member(bytes, "type"),
                           mid, bytes.size(),
                           mid.empty() ? std::string_view() : trace::peek_member(bytes, "key")},
                          now);
}

} // namespace troupe::sim
