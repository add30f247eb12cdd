#include "testkit/cluster/node/simulated_application.hpp"

#include "actors/node/node_proxy.hpp"

namespace troupe::testkit {

/// What the handle of a simulated node calls. A call that the test could not make gets `no_effect`, as it
/// does from a real node.
class simulated_application::calls final : public actors::node_calls {
 public:
  calls(node_cluster& cluster, machine& host) : cluster_(cluster), host_(host) {}

  void submit_for_actor(command cmd, freshness wanted, completion<> done) override {
    attempt(done, [&] {
      if (wanted == freshness::stale)
        return void(cluster_.begin_stale_read(host_.id, cmd, done));
      const replica_id client{static_cast<std::uint16_t>(first_node_client.value + host_.id.value)};
      cluster_.submit(std::move(cmd), after_its_record(done), client, host_.id);
    });
  }
  void remove_member(std::string_view name, completion<> done) override {
    submit({troupe::remove_member{std::string(name)}}, done);
  }
  void compare_states(completion<state_comparison> done) override {
    const auto result = std::make_shared<node_cluster::admin_call>();
    const auto on_reply = [done, result](reply answer) {
      done(answer.outcome == outcome::ok ? result->comparison
                                         : state_comparison{.problem = std::move(answer.value)});
    };
    attempt(on_reply, [&] {
      cluster_.submit_admin(host_.id, {troupe::compare_states{}}, "compare_states", on_reply, result);
    });
  }
  void transfer_leadership(std::string_view to, completion<> done) override {
    submit({actors::transfer_call{std::string(to)}}, done);
  }
  void with_state(state_function function, freshness wanted, completion<> done) override {
    attempt(done, [&] { cluster_.with_state(host_.id, std::move(function), wanted, done); });
  }
  void backup(const std::filesystem::path& file, completion<> done) override {
    attempt(done, [&] { cluster_.backup(host_.id, file, done); });
  }
  void snapshot(completion<> done) override { submit({actors::snapshot_call{}}, done); }
  void watch_status(std::function<bool()> notify) override { watchers_.push_back(std::move(notify)); }
  node_status status() override { return cluster_.status(host_.id); }
  node_metrics metrics() override { return cluster_.metrics(host_.id); }

  void announce_status() {
    std::erase_if(watchers_, [](const auto& notify) { return !notify(); });
  }

 private:
  void attempt(const completion<>& done, const std::function<void()>& call) try {
    const event_loop::caller_scope scope(cluster_.internals().loop(), event_loop::caller::between_messages);
    call();
  } catch (const usage_error& error) {
    done({outcome::no_effect, error.what()});
  }
  void submit(actors::submission request, const completion<>& done) {
    attempt(done, [&] { cluster_.submit_admin(host_.id, std::move(request), "a node's handle", done); });
  }
  /// Makes the trace's last record of a request the cause of its answer.
  reply_callback after_its_record(completion<> done) const {
    return [&records = cluster_.requests_.records, done = std::move(done)](reply answer) {
      const auto found = records.find(answer.mid);
      const trace::context_scope cause(found == records.end() ? trace::current : found->second);
      done(std::move(answer));
    };
  }

  node_cluster& cluster_;
  machine& host_;
  std::vector<std::function<bool()>> watchers_;
};

const entry_point& simulated_application::entry_of(replica_id id, call_name call) const {
  cluster_.internals().at(id, call);
  const auto found = nodes_.find(id);
  if (found == nodes_.end())
    throw_usage_error(call, fmt::format("{} is down, and has had no actors yet", to_string(id)));
  return found->second.entry;
}

void simulated_application::stop() {
  is_stopped_ = true;
  scheduler_.crash_all();
}

void simulated_application::on_start(machine& host) {
  if (is_stopped_)
    return;
  auto& started = nodes_[host.id];
  started.process = &scheduler_.add_process([&host] { return host.traced_name(); },
                                            [&host] { return host.is_alive() && !host.is_paused(); });
  started.node = std::make_shared<calls>(cluster_, host);
  scheduler_.run_as(*started.process, "on_start", [&] {
    auto& system = scheduler_.system();
    started.entry = {.node = std::make_shared<node_access>(actors::spawn_node_proxy(system, started.node))};
    if (on_start_)
      on_start_(system, started.entry, host.id);
  });
}

void simulated_application::on_status(replica_id id) {
  if (const auto found = nodes_.find(id); found != nodes_.end())
    found->second.node->announce_status();
}

void simulated_application::on_crash(replica_id id) {
  if (const auto found = nodes_.find(id); found != nodes_.end())
    scheduler_.crash(*found->second.process);
}

} // namespace troupe::testkit
