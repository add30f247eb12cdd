#include "server/sim/stream_network.hpp"

#include <algorithm>

namespace troupe::testkit {

bool stream_network::send(stream& connection, std::string_view type, std::string_view bytes,
                          const std::function<void(std::string)>& deliver) {
  const bool has_client = is_client(connection.from) || is_client(connection.to);
  virtual_network::transit sent{delivery_status::lost};
  if (!connection.is_silent) // the size serves only to apply the bandwidth
    sent = sim_.network().send(connection.from, connection.to, has_client ? bytes : "", sim_.now());
  if (sent.arrival != never && sent.arrival > sim_.now() + tcp_timeout)
    sent = {delivery_status::lost};
  else if (sent.status == delivery_status::duplicated && has_client)
    sent.status = delivery_status::sent;
  const trace::context_scope trace_scope(trace::current); // the send is the cause of this delivery only
  const auto arrival = std::max(connection.last_arrival, sent.arrival);
  sim_.trace_frame(connection.from, connection.to, type, bytes.size(), to_string(sent.status), arrival);
  sim_.report_delivery(connection.from, connection.to, bytes, sent.status);
  if (arrival == never)
    return connection.is_silent;
  connection.last_arrival = arrival;
  last_arrival_ = std::max(last_arrival_, arrival);
  for (auto copies = sent.status == delivery_status::duplicated ? 2 : 1; copies > 0; --copies)
    sim_.schedule_at(arrival, [deliver, data = std::string(bytes)]() mutable { deliver(std::move(data)); });
  return true;
}

bool stream_network::send_unrecorded(stream& connection, std::function<void()> deliver) {
  if (connection.is_silent)
    return true;
  if (sim_.links().is_cut(connection.from, connection.to))
    return false;
  const auto delay = std::min(sim_.links().quality(connection.from, connection.to).delay, tcp_timeout);
  connection.last_arrival = std::max(connection.last_arrival, sim_.now() + delay);
  after_data(connection, std::move(deliver));
  return true;
}

void stream_network::after_data(const stream& connection, std::function<void()> callback) {
  sim_.schedule_at(connection.last_arrival, std::move(callback));
}

} // namespace troupe::testkit
