// Connects `disk::lifecycle` to the simulator's disks, time and links.

#include "server/resp/server_state.hpp"
#include "server/sim/server_process.hpp"

#include <fmt/format.h>

namespace troupe::testkit {

using lifecycle_phase = disk::lifecycle::phase;

void server_process::open_directory() {
  const bool was_rejoining = disk::file_exists(disk(), disk::rejoin_marker::type_name);
  try {
    start_lifecycle();
  } catch (const disk::log_damaged& damage) {
    disk::lifecycle::on_log_damaged(disk(), damage);
    start_lifecycle();
  }
  if (lifecycle_->current() == lifecycle_phase::rejoining && !was_rejoining && !node_.storage.undo_damage)
    sim_.add_violation(fmt::format("restart succeeds: a crash has cost {} its id", to_string(node_.id)));
}

void server_process::start_lifecycle() {
  const auto& settings = cluster_.settings_;
  const auto listed = machine_.has_list ? listed_node_count(settings, cluster_.ids().size()) : 0;
  const auto log = [this](disk::lifecycle::severity level, const std::string& text) {
    using enum actors::log_level;
    node_.log(level == disk::lifecycle::severity::info ? info : warning, text);
  };
  lifecycle_.emplace(disk(),
                     disk::lifecycle_options{machine_.name, initial_cluster(cluster_.place(), listed),
                                             machine_.version, settings.founding_delay,
                                             cluster_.initial_voters(), small_segments},
                     sim_.now(), log);
  const auto soon = [this](void (server_process::*action)()) {
    node_.schedule_after({}, std::bind_front(action, this));
  };
  switch (lifecycle_->current()) {
  case lifecycle_phase::bootstrapping:
    return soon(&server_process::poll_bootstrap);
  case lifecycle_phase::rejoining:
    return soon(&server_process::poll_rejoin);
  case lifecycle_phase::has_new_id:
    return soon(&server_process::restart);
  case lifecycle_phase::serving:
    return serve();
  }
}

/// Passes an input to the lifecycle, and restarts the process if that has given the node an id.
void server_process::drive(const std::function<void()>& input) {
  if (!node_.is_alive())
    return;
  try {
    input();
  } catch (const disk::disk_error& error) {
    return node_.make_host().fatal(error.what());
  }
  if (lifecycle_->current() == lifecycle_phase::has_new_id)
    restart();
}

void server_process::restart() {
  if (node_.is_alive())
    node_.defer_crash([&node = node_] { node.start(); }); // the crash destroys this object
}

void server_process::poll_bootstrap() {
  constexpr duration tick_interval = std::chrono::milliseconds(50);
  drive([this] {
    for (const auto& request : lifecycle_->on_tick(sim_.now()))
      send_request(request);
  });
  node_.schedule_after(tick_interval, [this] { poll_bootstrap(); });
}

/// Unlike on a real connection, the response may also arrive after the timeout.
void server_process::send_request(const disk::lifecycle::request& request) {
  constexpr duration timeout = std::chrono::milliseconds(500);
  auto& contact = contacts_[request.contact];
  contact.address = request.to.address;
  link_.request_bootstrap(contact.address, request.message);
  node_.schedule_after(timeout, [this, position = request.contact, responses = contact.responses] {
    if (contacts_.at(position).responses == responses)
      drive([&] { lifecycle_->on_failure(position, "timed out", sim_.now()); });
  });
}

void server_process::on_bootstrap_response(const std::string& address,
                                           const cluster::bootstrap_response& response) {
  const auto* const existing = std::get_if<cluster::cluster_exists>(&response.answer);
  if (existing && existing->refusal.ends_with("upgrade it first") && !server_) { // as an operator would
    machine_.version = cluster_.settings().upgraded_version;
    return restart();
  }
  for (auto& entry : contacts_)
    if (entry.second.address == address) {
      ++entry.second.responses;
      drive([&] { lifecycle_->on_response(entry.first, response, sim_.now()); });
    }
}

void server_process::poll_rejoin() {
  constexpr duration retry_interval = std::chrono::milliseconds(200);
  link_.request_rejoin(lifecycle_->known_peers().identity.self);
  node_.schedule_after(retry_interval, [this] { poll_rejoin(); });
}

void server_process::add_lifecycle_hooks(actors::server_hooks& hooks) {
  const auto record = [this](const std::function<void()>& change) {
    try {
      if (node_.is_alive())
        change();
    } catch (const disk::disk_error& error) {
      node_.log(actors::log_level::warning, error.what());
    }
  };
  hooks.router.on_members_changed = [this, record](const std::vector<cluster::peer_info>& members) {
    record([&] { serving_->on_members_changed(disk(), members); });
  };
  hooks.on_status = [this, record](resp::server_state& clients) {
    const auto status = clients.node().get_cluster_status();
    if (serving_->must_record_open_gate(status.has_caught_up, status.is_forming))
      record([&] { serving_->record_open_gate(disk()); });
  };
  hooks.on_data_loss = [this](replica_id member, const std::string& evidence) {
    drive([&] {
      if (!sim_.checks().has_lost_storage(node_.member))
        sim_.add_violation(
            fmt::format("no false report of data loss: {}: {}", to_string(node_.id), evidence));
      serving_->on_data_loss(disk(), member, evidence);
      restart();
    });
  };
}

} // namespace troupe::testkit
