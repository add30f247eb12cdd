#include "testkit/cluster/replica/replica_cluster.hpp"

#include "actors/json/json_transport.hpp"
#include "actors/simulator/socket_reader.hpp"

#include <deque>
#include <utility>

namespace troupe::testkit {

/// Passes each message to the checkers before encoding it, and drops all output after a crash.
class replica_cluster::transport : json::transport, public replica_transport {
 public:
  transport(replica_cluster& cluster, machine& node)
      : cluster_(cluster), node_(node), encoder_(make_encoder()) {}

  void send(replica_id to, peer_message message) override {
    if (node_.is_alive())
      node_.check_message(to, message);
    encoder_->send(to, std::move(message));
  }
  void send_reply(client_reply reply) override {
    if (node_.is_alive())
      cluster_.requests_.on_reply(node_.view_of(cluster_.core(node_.id)), reply);
    encoder_->send_reply(std::move(reply));
  }
  inbound_message decode(std::string_view bytes) override {
    auto message = encoder_->decode(bytes);
    if (node_.is_alive())
      cluster_.requests_.on_receive(node_.id, message);
    return message;
  }
  void send_hello() override { encoder_->send_hello(); }
  void set_leader(replica_id leader) override { encoder_->set_leader(leader); }

 private:
  std::unique_ptr<replica_transport> make_encoder() {
    json::transport& out = *this;
    const auto warn = [this](const std::string& text) { node_.log(actors::log_level::warning, text); };
    return std::make_unique<json::json_transport>(
        json::codec(cluster_.directory_of(node_.id), cluster_.settings_.transport), out, warn);
  }
  bool needs_hello() const override { return cluster_.settings_.needs_hello; }
  void send(std::string_view message) override {
    if (node_.is_alive() && cluster_.on_send_)
      cluster_.on_send_(node_.id, message);
  }

  replica_cluster& cluster_;
  machine& node_;
  std::unique_ptr<replica_transport> encoder_;
};

class replica_cluster::process final : public simulated_process {
 public:
  process(replica_cluster& cluster, machine& node)
      : cluster_(cluster), node_(node), transport_(cluster, node),
        replica_(cluster.sim_.loop().scheduler(), make_setup()) {
    cluster_.requests_.on_start(node_.view_of(replica_.core()));
  }

  actors::replica* actors() override { return &replica_; }
  std::uint64_t checksum() const override { return troupe::checksum(replica_.router().state()); }
  void on_idle() override {
    if (node_.is_alive() && !node_.is_paused() && !node_.is_stalled() && !node_.is_router_busy())
      cluster_.requests_.check_idle(node_.id, replica_.router());
  }
  /// A non-empty mailbox (as during a pause) may contain a lease revocation, which the router would process
  /// before any new read.
  std::optional<instant> lease_until() const override {
    return replica_.depths().router == 0 ? replica_.router().lease_until() : std::nullopt;
  }

  void receive(std::string bytes) {
    constexpr std::size_t socket_buffer_bytes = 212'992; // Linux's default for net.core.rmem_default
    if (!node_.is_paused())
      return replica_.receive(std::move(bytes));
    if (buffered_bytes_ + bytes.size() > socket_buffer_bytes)
      return cluster_.trace_drop(node_.id, bytes, "full");
    buffered_bytes_ += bytes.size();
    socket_buffer_.emplace_back(std::move(bytes), trace::current);
  }

  void read_queued_input() override {
    const auto& node = node_; // the replica may crash while it runs, which destroys this object
    while (node.process() && !node.is_paused() && !socket_buffer_.empty()) {
      for (std::size_t i = 0; i < actors::socket_reader::max_batch_size && !socket_buffer_.empty(); ++i) {
        const trace::context_scope arrival(socket_buffer_.front().second);
        buffered_bytes_ -= socket_buffer_.front().first.size();
        replica_.receive(std::move(socket_buffer_.front().first));
        socket_buffer_.pop_front();
      }
      cluster_.sim_.loop().run_until_idle();
    }
  }

 private:
  actors::replica_setup make_setup() {
    actors::replica_setup setup{.self = node_.id,
                                .members = *cluster_.sim_.options().members,
                                .transport = transport_,
                                .disk = &node_.open_log(),
                                .host = node_.make_host(),
                                .raft = cluster_.sim_.next_raft_options(),
                                .router = cluster_.settings_.router,
                                .after_step = std::bind_front(&process::after_step, this),
                                .make_state = cluster_.settings_.make_state};
    setup.raft = json::fit_to_transport(setup.raft, cluster_.settings_.transport);
    return setup;
  }
  void after_step(const raft::core& core, const raft::effects& effects) {
    node_.after_step(core, effects);
    cluster_.requests_.check_mailboxes(node_.id, replica_.depths());
  }

  replica_cluster& cluster_;
  machine& node_;
  transport transport_;
  actors::replica replica_;
  /// Messages that arrived while the replica was paused.
  std::deque<std::pair<std::string, trace::context>> socket_buffer_;
  std::size_t buffered_bytes_ = 0;
};

replica_cluster::replica_cluster(simulation_options options, replica_settings settings)
    : sim_(std::move(options), *this), settings_(std::move(settings)),
      requests_(sim_.ids().size(), sim_.checks().invariants, sim_.reporter()) {
  sim_.check_members(*sim_.options().members, "option members");
  check_router_options(settings_.router);
  settings_.make_state = checked_factory(std::move(settings_.make_state), "option make_state");
}

replica_cluster::~replica_cluster() {
  on_send_ = nullptr; // what it refers to may be gone already
  sim_.tear_down();
}

std::unique_ptr<simulated_process> replica_cluster::make_process(machine& host) {
  return std::make_unique<process>(*this, host);
}

json::directory replica_cluster::directory_of(replica_id self) const {
  std::vector<std::string> peers;
  for (const auto id : all_but(ids(), self))
    peers.push_back(to_string(id));
  return {to_string(self), peers};
}

void replica_cluster::deliver(replica_id to, std::string bytes, instant when) {
  sim_.at(to);
  sim_.schedule_at(when, [this, to, bytes = std::move(bytes)]() mutable {
    if (!running(to))
      return trace_drop(to, bytes, "dead");
    sim_.at(to).process<process>()->receive(std::move(bytes));
  });
}

void replica_cluster::trace_drop(replica_id to, std::string_view bytes, std::string_view reason) {
  const auto peek = std::bind_front(trace::peek_member, bytes);
  if (auto* const recorder = sim_.trace().recorder())
    recorder->record_event({peek("src"), to_string(to), reason, peek("type"), peek("MID"), bytes.size()},
                           now());
}

const actors::router& replica_cluster::router(replica_id id, call_name call) const {
  return sim_.at(id, call).running_actors(call).inspect<actors::router>(actors::actor_kind::router);
}

} // namespace troupe::testkit
