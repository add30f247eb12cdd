#include "server/app/lifecycle_driver.hpp"

#include "actors/disk/durable_paths.hpp"
#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "server/app/process/shutdown_latch.hpp"
#include "server/app/security/saved_users.hpp"
#include "server/app/waiting_node.hpp"
#include "server/disk/backup_manifest.hpp"
#include "server/peer/identity_check.hpp"
#include "server/store/dispatch/command_info.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>
#include <random>
#include <set>

namespace troupe::app {

namespace {

using lifecycle_phase = disk::lifecycle::phase;

disk::lifecycle_options make_lifecycle_options(const server_arguments& arguments) {
  return {.name = arguments.clients.name,
          .list = arguments.initial_cluster,
          .version = store::latest_cluster_version,
          .founding_delay = peer::tcp_transport::max_reconnect_time(peer_timeout(arguments),
                                                                    arguments.peer_tls.has_value())};
}

disk::lifecycle::logger make_lifecycle_logger(const actors::host& host) {
  return [&host](disk::lifecycle::severity level, const std::string& text) {
    using enum actors::log_level;
    using severity = disk::lifecycle::severity;
    host.log(level == severity::error ? error : level == severity::warning ? warning : info, text);
  };
}

/// Locking a directory creates a file in it, which a backup must not get, and a read-only one cannot.
void refuse_backup_before_locking(const std::string& directory) {
  std::error_code ignored;
  if (disk::is_absent_or_empty(directory))
    for (const auto& outer : disk::ancestors_of(directory))
      if (std::filesystem::is_regular_file(outer / disk::backup_manifest::type_name, ignored) &&
          std::filesystem::exists(outer / disk::identity_name, ignored))
        throw usage_error(
            fmt::format("{} is inside {}, which is a backup: choose a data directory outside it", directory,
                        outer.string()));
  if (!std::filesystem::is_directory(directory, ignored))
    return;
  disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
  disk::refuse_backup(files);
}

/// Whether the path is the default directory of some port, and has data that no process is serving.
bool is_stopped_default(const std::filesystem::path& path) {
  constexpr std::string_view prefix = "troupe-";
  const auto name = path.filename().string();
  std::error_code unreadable; // then it is another user's
  return name.starts_with(prefix) && store::parse_integer(name.substr(prefix.size())) &&
         std::filesystem::exists(path / disk::identity_name, unreadable) &&
         !disk::posix_file_system(path, disk::posix_file_system::access::unlocked)
              .is_locked_by_other_process();
}

/// The default directory is named after the port, so a server whose port has changed would start empty.
void refuse_new_default_beside_stopped(const std::filesystem::path& directory) {
  std::error_code error; // a folder that cannot be listed may still be usable
  if (std::filesystem::exists(directory, error))
    return;
  std::set<std::string> stopped;
  for (const auto& entry : std::filesystem::directory_iterator(directory.parent_path(), error))
    if (is_stopped_default(entry.path()))
      stopped.insert(entry.path().filename().string());
  if (!stopped.empty())
    throw usage_error(fmt::format(
        "this --port has no data in {}, but a stopped server has: {}. To serve that data, add --data {}. To "
        "start another, empty server, add --data {}",
        directory.parent_path().string(), fmt::join(stopped, ", "), *stopped.begin(),
        directory.filename().string()));
}

/// The user has not named the default directory, so an error says how to choose another one.
void require_usable_default(const std::string& directory) {
  try {
    refuse_new_default_beside_stopped(directory);
    const disk::posix_file_system locked(directory, disk::posix_file_system::access::exclusive);
  } catch (const disk::disk_error& error) {
    throw usage_error(fmt::format("{}. That is the default data directory for this --port. Choose another "
                                  "one with --data DIR, or keep nothing on disk with --in-memory",
                                  error.what()));
  }
}

/// Asks who runs at the address that the directory was last used with, before anything in it changes. The
/// peers would refuse a copy too, but a copy need not contact any: it may be alone, or list other copies.
void refuse_copy(disk::file_system& files, const server_arguments& arguments, process_services& services) {
  const auto saved = arguments.has_peer_port() ? disk::read_peer_list(files) : std::nullopt;
  const auto address = saved ? saved->self.value.address : std::string();
  if (address.empty() || address == to_string(arguments.clients.advertised_peer))
    return;
  asio::io_context io;
  peer::tcp_transport transport(io, services.peer_tls(), {});
  transport.set_identity({saved->identity.cluster_name, saved->identity.self, arguments.clients.name});
  std::optional<bool> is_copy;
  const auto check = std::make_shared<peer::identity_check>(
      peer::identity_claim{transport.make_hello(),
                           {transport.incarnation()},
                           std::make_shared<cluster::identity_guard>(),
                           {address}},
      [&](const std::optional<peer::rejection>& rejected) { is_copy = rejected.has_value(); });
  check->start(transport, std::chrono::ceil<std::chrono::seconds>(cluster::identity_guard::silence_limit));
  while (!is_copy)
    io.run_one();
  if (*is_copy)
    throw disk::original_found(arguments.data_dir, address);
}

/// Carries the messages of a node that bootstraps or rejoins, until it has an id or a signal arrives.
class id_waiter {
 public:
  id_waiter(disk::lifecycle& lifecycle, server_arguments& arguments, process_services& services)
      : lifecycle_(lifecycle), directory_(arguments.data_dir), phase_(lifecycle.current()),
        // An empty node has no data to protect yet, so its own password is enough.
        node_(arguments, is_rejoining() ? lifecycle.known_peers().identity : disk::log_identity{},
              is_rejoining() ? load_users(arguments.data_dir) : store::user_table::initial(), services,
              [this](const cluster::link_event& event) {
                step([&] { lifecycle_.on_event(event, node_.transport()); });
              }) {
    if (is_rejoining())
      use_listed_addresses(node_.transport(), arguments, services.host(), [](const auto& job) { job(); });
  }
  ~id_waiter() {
    is_stopped_ = true;
    for (const auto& [contact, exchange] : exchanges_)
      exchange->cancel();
  }
  id_waiter(const id_waiter&) = delete;
  id_waiter& operator=(const id_waiter&) = delete;

  void run() {
    is_rejoining() ? request_rejoin() : begin_bootstrap();
    node_.run();
    if (failure_)
      std::rethrow_exception(failure_);
  }

 private:
  bool is_rejoining() const { return phase_ == lifecycle_phase::rejoining; }

  /// Passes an input to the lifecycle. An exception must not unwind the transport's handlers.
  template <class Input>
  void step(const Input& input) {
    if (is_stopped_)
      return;
    try {
      input();
    } catch (const disk::disk_error&) {
      failure_ = std::current_exception();
      is_stopped_ = true;
    }
    if (failure_ || lifecycle_.current() != phase_)
      node_.begin_drain();
  }

  void request_rejoin() {
    node_.set_reason("This node has lost data and is waiting for a majority of intact nodes to readmit it");
    node_.transport().on_original_found([this] { step([this] { throw disk::original_found(directory_); }); });
    node_.transport().request_rejoin(lifecycle_.known_peers().peers,
                                     [this](const cluster::rejoin_response& response) {
                                       step([&] { lifecycle_.on_rejoin_response(response); });
                                     });
  }

  void begin_bootstrap() {
    node_.transport().await_bootstrap(
        [this](const cluster::listed_member& member) { step([&] { lifecycle_.on_member_seen(member); }); });
    step([this] { on_tick(); });
  }

  void on_tick() {
    for (const auto& request : lifecycle_.on_tick(peer::steady_now()))
      send(request);
    node_.set_reason("This node is not a member of a cluster yet", lifecycle_.describe_wait());
    timer_.expires_after(std::chrono::milliseconds(50));
    timer_.async_wait([this](boost::system::error_code cancelled) {
      if (!cancelled)
        step([this] { on_tick(); });
    });
  }

  void send(const disk::lifecycle::request& request) {
    auto& transport = node_.transport();
    auto& exchange = exchanges_[request.contact];
    exchange =
        transport.make_exchange({parse_host_port(request.to.address).value_or(host_port{}), request.to.name});
    auto greeting = transport.make_hello();
    greeting.receiver_name = request.to.name;
    exchange->start<cluster::bootstrap_response>(
        peer::bootstrap_hello{greeting, request.message},
        [this, contact = request.contact](peer::peer_exchange::result<cluster::bootstrap_response> result) {
          step([&] {
            if (auto* const response = std::get_if<cluster::bootstrap_response>(&result))
              return lifecycle_.on_response(contact, std::move(*response), peer::steady_now());
            lifecycle_.on_failure(contact, std::get<std::string>(std::move(result)), peer::steady_now());
          });
        });
  }

  disk::lifecycle& lifecycle_;
  const std::string directory_;
  const lifecycle_phase phase_; ///< the one that this object was made for
  bool is_stopped_ = false;     ///< the node's destructor still runs queued handlers
  std::exception_ptr failure_;
  waiting_node node_;
  asio::steady_timer timer_{node_.io()};
  std::map<std::size_t, std::shared_ptr<peer::peer_exchange>> exchanges_; ///< the latest, by contact
};

} // namespace

void use_listed_addresses(peer::tcp_transport& transport, const server_arguments& arguments,
                          const actors::host& host, const actors::disk_job_runner& run) {
  const auto with_directory = [directory = arguments.data_dir, log = host.log](const auto& use) {
    try {
      disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
      use(files);
    } catch (const disk::disk_error& error) {
      log(actors::log_level::warning, fmt::format("cannot keep the abandoned addresses: {}", error.what()));
    }
  };
  if (!arguments.data_dir.empty()) {
    using record = peer::address_overrides::record;
    record saved;
    with_directory([&](auto& files) { saved = disk::read_metadata<record>(files).value_or(saved); });
    transport.use_overrides(std::move(saved), [with_directory, run](const record& changed) {
      run([with_directory, changed] {
        with_directory([&](auto& files) { disk::write_metadata(files, changed); });
      });
    });
  }
  transport.use_contacts(arguments.initial_cluster);
}

disk::serving_node in_memory_node() {
  std::random_device random;
  constexpr auto self = cluster::first_member_id;
  return {{self, {self}, fmt::format("{:08x}{:08x}", random(), random())}, {}, true};
}

std::optional<disk::serving_node> open_data_directory(server_arguments& arguments, process_services& services,
                                                      shutdown_latch& shutdown) {
  refuse_backup_before_locking(arguments.data_dir);
  if (std::exchange(arguments.is_data_dir_default, false)) // a node that rejoins keeps its choice
    require_usable_default(arguments.data_dir);
  while (!shutdown.is_set()) {
    disk::posix_file_system files(arguments.data_dir, disk::posix_file_system::access::exclusive);
    refuse_copy(files, arguments, services);
    disk::lifecycle lifecycle(files, make_lifecycle_options(arguments), peer::steady_now(),
                              make_lifecycle_logger(services.host()));
    if (lifecycle.current() == lifecycle_phase::serving)
      return lifecycle.node();
    shutdown.arm();
    if (lifecycle.current() != lifecycle_phase::has_new_id)
      id_waiter(lifecycle, arguments, services).run();
    if (lifecycle.current() != lifecycle_phase::has_new_id)
      break;
    if (lifecycle.has_founded())
      save_users(arguments.data_dir, *store::user_table::initial(), services.host());
    services.health().set_waiting("the node is starting");
  }
  return std::nullopt;
}

void wait_after_removal(process_services& services, shutdown_latch& shutdown) {
  services.health().set_waiting("the node was removed from its cluster");
  services.host().log(actors::log_level::warning,
                      "this node was removed from the cluster, and waits to be stopped. "
                      "At its next start, it joins as a new member");
  shutdown.wait();
}

void set_aside_removed_directory(const std::string& directory, const actors::host& host) {
  const disk::posix_file_system locked(directory, disk::posix_file_system::access::exclusive);
  const auto path = std::filesystem::canonical(directory).string();
  const auto target = path + ".removed";
  std::error_code error;
  std::filesystem::remove_all(target, error);
  if (!error)
    std::filesystem::rename(path, target, error);
  if (error)
    throw usage_error(
        fmt::format("this node was removed from its cluster, and cannot rename {} to {}: {}. With "
                    "--rejoin-after-removal, --data must be a subdirectory of a writable volume",
                    path, target, error.message()));
  disk::create_private_directories(path);
  host.log(
      actors::log_level::warning,
      fmt::format(
          "this node was removed from its cluster, and joins it as a new member; its old files are in {}",
          target));
}

} // namespace troupe::app
