#pragma once
// The real front end on top of the real router, with the test acting as the sockets.

#include "server/resp/frontend.hpp"
#include "server/test/router/router_fixture.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <map>
#include <set>

namespace troupe::test {

/// Accepts all output at once, but never completes a write to a stalled client.
struct fake_sockets : resp::client_sockets {
  void read(resp::client_id id) override { reading.insert(id); }
  bool write(resp::client_id to, resp::output_chunk& chunk) override {
    output[to] += chunk.bytes();
    if (leaves_after_write.contains(to))
      gone.insert(to);
    return !stalled.contains(to);
  }
  bool has_peer_closed(resp::client_id id) override { return closed.contains(id) || gone.contains(id); }
  std::uint64_t arrived_bytes(resp::client_id id) override { return arrived[id]; }
  void half_close(resp::client_id id) override { half_closed.insert(id); }
  void close(resp::client_id id) override { closed.insert(id); }

  std::map<resp::client_id, std::string> output;
  std::map<resp::client_id, std::uint64_t> arrived;
  std::set<resp::client_id> reading;
  std::set<resp::client_id> stalled;
  std::set<resp::client_id> half_closed;
  std::set<resp::client_id> closed;
  std::set<resp::client_id> leaves_after_write;
  std::set<resp::client_id> gone; ///< the node has not read the end of their input
};

/// The local node of a `router_fixture`, with three clients.
class node_fixture : public router_fixture {
 public:
  using client = resp::client_id;

  explicit node_fixture(const router_setup& setup = {});

  client connect();
  /// Sends inline commands, separated by `;`, in one packet. Returns the replies as `read` does.
  std::string send(client from, std::string commands);
  void receive(client from, std::string bytes, bool is_at_end = false);
  /// Bytes reach the node's kernel. The node reads them when the result is called.
  std::function<void()> receive_later(client from, std::string bytes, bool is_at_end = false);
  /// The client's unread replies, formatted by `format_reply` and separated by `; `.
  std::string read(client from);
  std::string read_bytes(client from) { return std::exchange(sockets_.output[from], {}); }
  /// As on SIGTERM.
  void drain();
  void leave_after_reply(client id) { sockets_.leaves_after_write.insert(id); }
  /// The client stops reading, until `resume_reading`.
  void stall(client id) { sockets_.stalled.insert(id); }
  /// Precondition: a write to the client has stalled.
  void resume_reading(client id);
  /// Whether the node has asked for input since the last `receive`.
  bool is_read(client id) const { return sockets_.reading.contains(id) && !is_closed(id); }
  bool is_closed(client id) const { return sockets_.closed.contains(id); }
  bool is_half_closed(client id) const { return sockets_.half_closed.contains(id); }
  bool is_idle() const { return frontend_.is_idle(); }
  resp::connection& connection(client id) { return *server().connections().at(id); }
  resp::server_state& server() { return frontend_.server(); }

  static constexpr client first = 1, second = 2, third = 3;
  /// How long the writes to the sockets seem to take.
  std::chrono::milliseconds write_time{0};
  /// Sees each batch on its way from the front end to the router. May be null.
  std::function<void(const resp::request_batch&)> on_requests;

 private:
  void on_local_effects(router::effects& effects) override;
  void on_time_passed() override;
  void on_socket_event(resp::socket_event event);
  void flush();
  void send_to_router(resp::request_batch batch);

  fake_sockets sockets_;
  client last_client_ = 0;
  resp::frontend frontend_;
};

} // namespace troupe::test
