#pragma once
// The client connections of all servers in a cluster. A server receives its input in random fragments, and
// its writes stall while the client does not read.

#include "server/resp/client_sockets.hpp"
#include "server/sim/site.hpp"
#include "server/sim/stream_network.hpp"

#include <map>

namespace troupe::testkit {

using resp::client_id;

class virtual_sockets final : private resp::client_sockets {
 public:
  using event_handler = std::function<void(resp::socket_event)>;

  virtual_sockets(simulation& sim, stream_network& network, random_source rng, site place)
      : sim_(sim), network_(network), rng_(std::move(rng)), site_(place) {}

  // ---- the client's side. These throw `usage_error` for a node or a connection that does not exist.

  /// Opens a connection. If the node does not accept connections, the socket is closed from the start.
  /// @param host  the client's IP address
  client_id connect(replica_id node, const std::string& host = "10.0.1.1");
  /// Sends bytes, unless the connection has ended.
  void send(client_id client, std::string_view bytes);
  /// Whether a blocking `send` would not have returned yet, because the server has not read enough.
  bool is_sending(client_id client) const;
  /// Returns the bytes that have arrived since the last call.
  std::string receive(client_id client);
  /// False once nothing more will arrive.
  bool is_connected(client_id client) const { return find(client).is_connected; }
  /// Called, outside of any actor, when data arrives or the connection ends. Null removes the callback.
  void on_readable(client_id client, std::function<void()> callback);
  /// Closes the connection. What was sent still arrives.
  void disconnect(client_id client);
  /// Appends what the server writes while it cannot know that the client has left, even if that never
  /// arrives.
  /// @param copy  must live as long as the cluster runs
  void record_output(client_id client, std::string& copy) { find(client).recorded_output = &copy; }
  /// Like `disconnect`, but the server's pending read completes late, as when its event loop is behind.
  /// Throws unless `lag` is from 0 to `max_delay`.
  void disconnect_unnoticed(client_id client, duration lag);

  // ---- the server's side

  /// The result stays valid as long as this object.
  resp::client_sockets& listen(replica_id node, event_handler handler);
  /// Closes all connections of the node. What it has already written still arrives.
  void stop_listening(replica_id node);
  bool has_peer_closed(client_id client) override {
    return find(client).has_input_ended || !find(client).is_open;
  }

 private:
  struct socket {
    stream to_server, to_client;
    // The server's end.
    bool is_open = false;
    bool is_reading = false;
    bool is_writing = false;
    std::string input{};
    std::uint64_t arrived_bytes = 0;
    bool has_input_ended = false;
    std::size_t unread_bytes = 0; ///< written by the server, and not yet read by the client
    std::string* recorded_output = nullptr;
    // The client's end.
    bool is_connected = false;
    std::size_t unread_input_bytes = 0; ///< sent, and not yet read by the server
    std::string output{};
    std::function<void()> on_readable{};
  };

  void read(client_id client) override;
  bool write(client_id client, resp::output_chunk& chunk) override;
  std::uint64_t arrived_bytes(client_id client) override { return find(client).arrived_bytes; }
  void half_close(client_id client) override;
  void close(client_id client) override;

  const socket& find(client_id client, call_name call = {}) const;
  socket& find(client_id client, call_name call = {});
  void complete_operations(client_id client);
  void end_output(client_id client);
  void reset(client_id client);
  static void notify(const socket& connection);

  simulation& sim_;
  stream_network& network_;
  random_source rng_;
  site site_;
  std::map<replica_id, event_handler> listeners_;
  std::map<client_id, socket> sockets_;
};

} // namespace troupe::testkit
