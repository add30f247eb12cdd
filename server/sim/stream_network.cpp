#include "server/sim/stream_network.hpp"

#include <algorithm>

namespace troupe::testkit {

stream_network::stream_network(virtual_cluster& cluster, random_source rng, trace::recorder* recorder)
    : cluster_(cluster), recorder_(recorder),
      links_(cluster.ids().size(), virtual_network::traffic::streams, std::move(rng),
             [this](replica_id, replica_id, std::string bytes, instant arrival) {
               copies_.emplace_back(arrival, std::move(bytes));
             }) {
  links_.on_delivery_status(
      [this](replica_id, replica_id, std::string_view, delivery_status status) { status_ = status; });
}

bool stream_network::send(stream& connection, std::string_view type, std::string_view bytes,
                          const std::function<void(std::string)>& deliver) {
  const auto now = cluster_.now();
  copies_.clear();
  links_.send(connection.from, connection.to, bytes, now);
  if (!copies_.empty() && copies_.front().first > now + tcp_timeout) {
    copies_.clear();
    status_ = delivery_status::lost;
  } else if (copies_.size() > 1 && (is_client(connection.from) || is_client(connection.to))) {
    copies_.pop_back();
    status_ = delivery_status::sent;
  }
  const trace::context_scope trace_scope(trace::current); // the send is the cause of this delivery only
  const auto arrival = copies_.empty() ? never : std::max(connection.last_arrival, copies_.front().first);
  if (recorder_)
    recorder_->record_event({label_of(connection.from),
                             label_of(connection.to),
                             to_string(status_),
                             type,
                             {},
                             bytes.size(),
                             {},
                             arrival},
                            now);
  if (on_status_)
    on_status_(connection.from, connection.to, bytes, status_);
  for (auto& copy : copies_) {
    connection.last_arrival = arrival;
    last_arrival_ = std::max(last_arrival_, connection.last_arrival);
    cluster_.schedule_at(connection.last_arrival,
                         [deliver, data = std::move(copy.second)]() mutable { deliver(std::move(data)); });
  }
  return !copies_.empty();
}

void stream_network::after_data(const stream& connection, std::function<void()> callback) {
  cluster_.schedule_at(connection.last_arrival, std::move(callback));
}

/// Actors appear in a trace under their id in Raft.
std::string stream_network::label_of(replica_id id) const {
  return to_string(is_client(id) || cluster_.member_of(id) == no_replica ? id : cluster_.member_of(id));
}

} // namespace troupe::testkit
