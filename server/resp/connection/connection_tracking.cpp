// The part of a connection that serves CLIENT TRACKING and MONITOR.

#include "server/resp/connection/connection.hpp"

#include <algorithm>
#include <utility>

namespace troupe::redis {

cluster::command_report connection::wanted_report() const {
  return server_.has_monitors()                    ? cluster::command_report::all
         : session_.tracking.tracks_next_command() ? cluster::command_report::reads
                                                   : cluster::command_report::none;
}

void connection::on_activity(const keyspace_activity& activity) {
  last_executed_ticket_ = std::max(last_executed_ticket_, activity.key.ticket);
  const auto* const pending = replies_.find(activity.key.ticket);
  server_.tracking().on_activity(activity.events, this, pending != nullptr && pending->tracks_reads);
  if (!server_.has_monitors())
    return;
  for (const auto& event : activity.events)
    if (const auto* const call = std::get_if<store::command_executed>(&event); call && call->is_from_script)
      script_calls_.push_back(*call);
}

void connection::report_to_monitors(pending_reply& pending) {
  if (!std::exchange(pending.is_monitored, true) && pending.command != nullptr)
    server_.feed_monitors(*this, pending.command->info(), pending.args.args());
}

/// A later reply, which can take forever, does not delay the message.
void connection::push_after_executed(std::string_view message) {
  if (is_closed() || is_exporting())
    return;
  if (!replies_.append_after(last_executed_ticket_, message)) {
    if (!has_output())
      server_.node().wake(id());
    output_.append_encoded(message);
  }
  if (output_bytes() > (subscriptions_.is_empty() ? output_hard_limit : pubsub_output_limit))
    close();
  report_memory();
}

} // namespace troupe::redis
