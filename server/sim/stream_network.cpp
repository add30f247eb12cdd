#include "server/sim/stream_network.hpp"

#include <algorithm>

namespace troupe::testkit {

stream_network::stream_network(virtual_cluster& cluster, random_source rng, trace::recorder* recorder)
    : cluster_(cluster), recorder_(recorder),
      links_(cluster.ids().size(), virtual_network::traffic::streams, std::move(rng),
             [this](replica_id, replica_id, const std::string&, instant arrival) {
               copies_.push_back(arrival);
             }) {
  cluster.trace_links(links_);
  links_.on_delivery_status(
      [this](replica_id, replica_id, std::string_view, delivery_status status) { status_ = status; });
}

bool stream_network::send(stream& connection, std::string_view type, std::string_view bytes,
                          const std::function<void(std::string)>& deliver) {
  const auto now = cluster_.now();
  copies_.clear();
  const bool has_client = is_client(connection.from) || is_client(connection.to);
  if (connection.is_silent)
    status_ = delivery_status::lost;
  else // the size serves only to apply the bandwidth
    links_.send(connection.from, connection.to, has_client ? bytes : std::string_view(), now);
  if (!copies_.empty() && copies_.front() > now + tcp_timeout) {
    copies_.clear();
    status_ = delivery_status::lost;
  } else if (copies_.size() > 1 && has_client) {
    copies_.pop_back();
    status_ = delivery_status::sent;
  }
  const trace::context_scope trace_scope(trace::current); // the send is the cause of this delivery only
  const auto arrival = copies_.empty() ? never : std::max(connection.last_arrival, copies_.front());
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
  for (auto count = copies_.size(); count > 0; --count) {
    connection.last_arrival = arrival;
    last_arrival_ = std::max(last_arrival_, connection.last_arrival);
    cluster_.schedule_at(connection.last_arrival,
                         [deliver, data = std::string(bytes)]() mutable { deliver(std::move(data)); });
  }
  return connection.is_silent || !copies_.empty();
}

bool stream_network::send_unrecorded(stream& connection, std::function<void()> deliver) {
  if (connection.is_silent)
    return true;
  if (links_.is_cut(connection.from, connection.to))
    return false;
  const auto delay = std::min(links_.quality(connection.from, connection.to).delay, tcp_timeout);
  connection.last_arrival = std::max(connection.last_arrival, cluster_.now() + delay);
  after_data(connection, std::move(deliver));
  return true;
}

void stream_network::after_data(const stream& connection, std::function<void()> callback) {
  cluster_.schedule_at(connection.last_arrival, std::move(callback));
}

/// Actors appear in a trace under their id in Raft.
std::string stream_network::label_of(replica_id id) const {
  return to_string(is_client(id) || cluster_.member_of(id) == no_replica ? id : cluster_.member_of(id));
}

} // namespace troupe::testkit
