#include "testkit/cluster/replica/replica_cluster.hpp"

#include "actors/json/json_transport.hpp"
#include "actors/simulator/socket_reader.hpp"
#include "testkit/cluster/checkers/agreement_checker.hpp"

#include <deque>
#include <utility>

namespace troupe::testkit {

/// Passes each message to the checkers before encoding it, and drops all output after a crash.
class replica_cluster::transport : json::transport, public replica_transport {
 public:
  transport(replica_cluster& cluster, const virtual_node& node)
      : cluster_(cluster), node_(node), encoder_(make_encoder()) {}

  void send(replica_id to, peer_message message) override {
    if (node_.is_alive)
      cluster_.check_message(node_, to, message);
    encoder_->send(to, std::move(message));
  }
  void send_reply(client_reply reply) override {
    if (node_.is_alive)
      cluster_.requests_.on_reply(cluster_.view_of(node_, cluster_.core(node_.id)), reply);
    encoder_->send_reply(std::move(reply));
  }
  inbound_message decode(std::string_view bytes) override {
    auto message = encoder_->decode(bytes);
    if (node_.is_alive)
      cluster_.requests_.on_receive(node_.id, message);
    return message;
  }
  void send_hello() override { encoder_->send_hello(); }
  void set_leader(replica_id leader) override { encoder_->set_leader(leader); }

 private:
  std::unique_ptr<replica_transport> make_encoder() {
    json::transport& out = *this;
    const auto warn = [this](const std::string& text) {
      cluster_.emit_log(node_.id, actors::log_level::warning, text);
    };
    return std::make_unique<json::json_transport>(
        json::codec(cluster_.directory_of(node_.id), cluster_.settings_.transport), out, warn);
  }
  bool needs_hello() const override { return cluster_.settings_.needs_hello; }
  void send(std::string_view message) override {
    if (node_.is_alive && cluster_.on_send_)
      cluster_.on_send_(node_.id, message);
  }

  replica_cluster& cluster_;
  const virtual_node& node_;
  std::unique_ptr<replica_transport> encoder_;
};

class replica_cluster::process final : public node_process {
 public:
  process(replica_cluster& cluster, virtual_node& node)
      : cluster_(cluster), node_(node), transport_(cluster, node),
        replica_(cluster.scheduler(), make_setup()) {
    cluster_.requests_.on_start(cluster_.view_of(node_, replica_.core()));
  }

  actors::replica* actors() override { return &replica_; }
  std::uint64_t checksum() const override { return troupe::checksum(replica_.router().state()); }
  void on_idle() override { cluster_.check_idle(node_, replica_); }

  void receive(std::string bytes) {
    constexpr std::size_t socket_buffer_bytes = 212'992; // Linux's default for net.core.rmem_default
    if (!node_.paused)
      return replica_.receive(std::move(bytes));
    if (buffered_bytes_ + bytes.size() > socket_buffer_bytes)
      return cluster_.trace_drop(node_.id, bytes, "full");
    buffered_bytes_ += bytes.size();
    socket_buffer_.emplace_back(std::move(bytes), trace::current);
  }

  void read_queued_input() override {
    const auto& node = node_; // the replica may crash while it runs, which destroys this object
    while (node.process && !node.paused && !socket_buffer_.empty()) {
      for (std::size_t i = 0; i < actors::socket_reader::max_batch_size && !socket_buffer_.empty(); ++i) {
        const trace::context_scope arrival(socket_buffer_.front().second);
        buffered_bytes_ -= socket_buffer_.front().first.size();
        replica_.receive(std::move(socket_buffer_.front().first));
        socket_buffer_.pop_front();
      }
      cluster_.run_until_idle();
    }
  }

 private:
  actors::replica_setup make_setup() {
    actors::replica_setup setup{.self = node_.id,
                                .members = cluster_.initial_members(),
                                .transport = transport_,
                                .disk = &cluster_.open_log(node_),
                                .host = cluster_.make_host(node_),
                                .raft = cluster_.next_raft_options(),
                                .router = cluster_.settings_.router,
                                .after_step = std::bind_front(&process::after_step, this),
                                .make_state = cluster_.settings_.make_state};
    setup.raft = json::fit_to_transport(setup.raft, cluster_.settings_.transport);
    return setup;
  }
  void after_step(const raft::core& core, const raft::effects& effects) {
    cluster_.after_step(node_, core, effects);
    cluster_.requests_.check_mailboxes(node_.id, replica_.depths());
  }

  replica_cluster& cluster_;
  virtual_node& node_;
  transport transport_;
  actors::replica replica_;
  /// Messages that arrived while the replica was paused.
  std::deque<std::pair<std::string, trace::context>> socket_buffer_;
  std::size_t buffered_bytes_ = 0;
};

replica_cluster::replica_cluster(virtual_cluster_options options, replica_settings settings)
    : virtual_cluster(std::move(options)), settings_(std::move(settings)),
      requests_(ids().size(), raft_checker(),
                [this](std::string violation) { add_violation(std::move(violation)); }) {
  check_members(initial_members(), "option members");
  check_duration("leader_contact_timeout", settings_.router.leader_contact_timeout, {}, max_delay,
                 "option router");
  check_usage(settings_.router.snapshot_chunk_bytes > 0, "snapshot_chunk_bytes is 0", "option router");
  settings_.make_state = checked_factory(std::move(settings_.make_state), "option make_state");
}

state_machine_factory replica_cluster::checked_factory(state_machine_factory make_state, call_name call) {
  check_usage(make_state != nullptr, "the function is empty", call);
  return [make = std::move(make_state), call] {
    auto state = make();
    check_usage(state != nullptr, "the function returned null", call);
    return state;
  };
}

std::unique_ptr<node_process> replica_cluster::make_process(virtual_node& node) {
  return std::make_unique<process>(*this, node);
}

void replica_cluster::check_idle(const virtual_node& node, const actors::actor_group& replica) const {
  if (node.is_alive && !node.paused && node.stalled.empty() && !node.busy_router)
    requests_.check_idle(node.id, replica.inspect<actors::router>(actors::actor_kind::router));
}

json::directory replica_cluster::directory_of(replica_id self) const {
  std::vector<std::string> peers;
  for (auto id : ids())
    if (id != self)
      peers.push_back(to_string(id));
  return {to_string(self), peers};
}

void replica_cluster::deliver(replica_id to, std::string bytes, instant when) {
  find(to);
  schedule_at(when, [this, to, bytes = std::move(bytes)]() mutable {
    if (!running(to))
      return trace_drop(to, bytes, "dead");
    static_cast<process&>(*find(to).process).receive(std::move(bytes));
  });
}

/// Records a message that was dropped at its destination.
void replica_cluster::trace_drop(replica_id to, std::string_view bytes, std::string_view reason) {
  if (!recorder())
    return;
  const auto labels = labels_of(bytes);
  recorder()->record_event({labels.from, to_string(to), reason, labels.type, labels.mid, bytes.size()},
                           now());
}

message_labels replica_cluster::labels_of(std::string_view bytes) {
  const auto peek = [&](std::string_view member) { return std::string(trace::peek_member(bytes, member)); };
  return {peek("src"), peek("type"), peek("MID"), peek("key")};
}

const actors::router& replica_cluster::router(replica_id id, call_name call) const {
  return running_node(id, call).inspect<actors::router>(actors::actor_kind::router);
}

actors::wrapped_state& replica_cluster::state(replica_id id, call_name call) const {
  return state_of(running_node(id, call));
}

actors::wrapped_state& replica_cluster::state_of(const actors::actor_group& node) const {
  return node.inspect<actors::router>(actors::actor_kind::router).state();
}

std::string replica_cluster::value(replica_id id, std::string_view key) const {
  auto& machine = state(id, "value");
  const caller_scope scope(*this, caller::actor);
  const command get{"GET", key};
  check_usage(machine.is_read(get), "GET is not a read of this state machine; use state");
  return machine.read(get, {});
}

instant replica_cluster::router_lease_expiry(const virtual_node& node) const {
  // A non-empty mailbox (as during a pause) may contain a lease revocation, which the router would process
  // before any new read.
  const auto expiry =
      node.actors() && node.actors()->depths().router == 0 ? router(node.id).lease_until() : std::nullopt;
  return expiry ? node.clock.from_local(*expiry) : instant{duration::min()};
}

void replica_cluster::compare_replicas() {
  std::vector<replica_state> replicas;
  for (auto id : ids())
    if (running(id)) // a suspended replica may not have applied all committed entries
      replicas.push_back({core(id), find(id).is_router_held() ? std::nullopt : std::optional(checksum(id))});
  check_agreement(replicas, [this](std::string violation) { add_violation(std::move(violation)); });
}

} // namespace troupe::testkit
