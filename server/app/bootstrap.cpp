#include "server/app/bootstrap.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "server/app/addresses.hpp"
#include "server/app/saved_users.hpp"
#include "server/app/waiting_node.hpp"
#include "server/disk/bootstrap.hpp"
#include "server/peer/exchange.hpp"
#include "server/store/command_info.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <random>

namespace troupe::app {

namespace {

using bootstrap_clock = std::chrono::steady_clock;

std::uint64_t random_nonzero() {
  std::random_device random;
  return std::uniform_int_distribution<std::uint64_t>(1, UINT64_MAX)(random);
}

cluster::listed_member parse_listed_member(std::string_view entry) {
  const auto invalid = [entry](std::string_view reason) {
    return usage_error(fmt::format("--initial-cluster {}: {}", entry, reason));
  };
  const auto equals = entry.find('=');
  if (equals == entry.npos || entry.find('/') != entry.npos)
    throw invalid("expected NAME=HOST:PEERPORT, such as alpha=alpha.example.com:16379");
  const auto name = entry.substr(0, equals);
  if (!cluster::is_valid_member_name(name))
    throw invalid("a name has 1 to 255 characters and no spaces");
  const auto address =
      parse_reachable_address(fmt::format("--initial-cluster {}", entry), entry.substr(equals + 1));
  if (address.port == 0)
    throw invalid(fmt::format("expected {}", host_port_syntax));
  return {std::string(name), to_string(address)};
}

/// Runs the protocol until it has an outcome, or a signal arrives.
class bootstrap_runner {
 public:
  bootstrap_runner(server_arguments& arguments, disk::file_system& files, cluster::bootstrap_state state,
                   process_services& services)
      : host_(services.host()), files_(files),
        protocol_({arguments.clients.name, arguments.initial_cluster, store::latest_command_version},
                  std::move(state), random_nonzero()),
        // There is no data to protect yet, so the node's own password is enough.
        node_(arguments, {}, store::user_table::initial(), services,
              std::bind_front(&bootstrap_runner::on_peer_event, this)) {
    node_.transport().await_bootstrap(
        [this](cluster::listed_member member) { protocol_.on_member_seen(std::move(member)); });
  }
  ~bootstrap_runner() {
    is_stopped_ = true;
    for (const auto& [position, call] : calls_)
      if (call.pending)
        call.pending->cancel();
  }
  bootstrap_runner(const bootstrap_runner&) = delete;
  bootstrap_runner& operator=(const bootstrap_runner&) = delete;

  cluster::bootstrap_state run() {
    on_tick();
    node_.run();
    return protocol_.state();
  }

 private:
  struct contact_call {
    std::shared_ptr<network::peer_exchange> pending;
    bootstrap_clock::time_point next_at;
  };

  void on_tick() {
    advance();
    if (protocol_.state().outcome)
      return;
    for (std::size_t position = 0; position < protocol_.contacts().size(); ++position)
      if (const auto& call = calls_[position]; !call.pending && call.next_at <= bootstrap_clock::now())
        send_request(position);
    report_wait();
    timer_.expires_after(std::chrono::milliseconds(50));
    timer_.async_wait([this](boost::system::error_code cancelled) {
      if (!cancelled && !is_stopped_)
        on_tick();
    });
  }

  void send_request(std::size_t position) {
    auto& exchange = calls_[position].pending;
    const auto& [name, address] = protocol_.contacts()[position].member;
    exchange = node_.transport().make_exchange({parse_host_port(address).value_or(host_port{}), name});
    auto greeting = node_.transport().make_hello();
    greeting.receiver_name = name;
    exchange->start<cluster::bootstrap_response>(
        network::bootstrap_hello{greeting, protocol_.request_for(position)},
        std::bind_front(&bootstrap_runner::on_result, this, position));
  }

  void on_result(std::size_t position, network::peer_exchange::result<cluster::bootstrap_response> result) {
    auto* const response = std::get_if<cluster::bootstrap_response>(&result);
    calls_[position] = {nullptr, bootstrap_clock::now() + std::chrono::milliseconds(response ? 150 : 300)};
    if (response)
      protocol_.on_response(position, std::move(*response));
    else
      protocol_.on_failure(position, std::get<std::string>(std::move(result)));
    advance();
  }

  void on_peer_event(const cluster::link_event& event) {
    // After a disk error, the state may not be durable.
    if (const auto* const requested = std::get_if<cluster::bootstrap_requested>(&event);
        requested && !is_stopped_)
      node_.transport().respond_to_bootstrap(protocol_.respond(requested->request));
  }

  /// The delay gives members that are not listed time to show that a cluster exists.
  void advance() {
    if (!protocol_.advance(bootstrap_clock::now() >= started_at_ + node_.transport().max_reconnect_time()))
      return;
    disk::write_metadata(files_, protocol_.state());
    if (protocol_.state().outcome)
      node_.begin_drain();
  }

  /// Logs a new reason after a second at most, and repeats an old one twice a minute.
  void report_wait() {
    const auto reason = protocol_.describe_wait();
    node_.set_reason("This node is not a member of a cluster yet", reason);
    const auto now = bootstrap_clock::now();
    if (now < logged_at_ + std::chrono::seconds(reason == logged_reason_ ? 30 : 1))
      return;
    const bool is_slow = now >= started_at_ + std::chrono::seconds(30);
    using enum actors::log_level;
    host_.log(protocol_.has_conflict() ? error : is_slow ? warning : info, reason);
    logged_reason_ = reason;
    logged_at_ = now;
  }

  const actors::host& host_;
  disk::file_system& files_;
  cluster::bootstrapper protocol_;
  bootstrap_clock::time_point started_at_ = bootstrap_clock::now(), logged_at_ = started_at_;
  std::string logged_reason_;
  bool is_stopped_ = false; ///< the node's destructor still runs queued handlers
  waiting_node node_;
  asio::steady_timer timer_{node_.io()};
  std::map<std::size_t, contact_call> calls_; ///< by position in the contacts
};

} // namespace

std::vector<cluster::listed_member> parse_initial_cluster(const std::vector<std::string>& entries) {
  constexpr std::size_t max_members = 64;
  std::vector<cluster::listed_member> list;
  for (const std::string_view entry : entries) {
    const auto begin = entry.find_first_not_of(" \t\n");
    if (begin == entry.npos)
      continue;
    auto member = parse_listed_member(entry.substr(begin, entry.find_last_not_of(" \t\n") + 1 - begin));
    for (const auto& [name, address] : list)
      if (name == member.name || address == member.address)
        throw usage_error(
            fmt::format("--initial-cluster lists {} twice", name == member.name ? name : address));
    if (list.size() == max_members)
      throw usage_error(fmt::format("--initial-cluster lists more than {} members", max_members));
    list.push_back(std::move(member));
  }
  return list;
}

bool must_bootstrap(const server_arguments& arguments) {
  const bool has_list = !arguments.initial_cluster.empty();
  if (std::error_code ignored; !std::filesystem::is_directory(arguments.data_dir, ignored))
    return has_list;
  disk::posix_file_system files(arguments.data_dir, disk::posix_file_system::access::unlocked);
  if (!disk::must_bootstrap(files))
    return false;
  if (!has_list && !files.list().empty())
    throw usage_error(
        fmt::format("{} belongs to a node that was waiting for its --initial-cluster and has no "
                    "data: give that option again, or empty the directory",
                    arguments.data_dir));
  return has_list;
}

bool bootstrap(server_arguments& arguments, process_services& services) {
  const auto& host = services.host();
  if (!cluster::is_valid_member_name(arguments.clients.name))
    throw usage_error("--name: a name has 1 to 255 characters and no spaces");
  disk::posix_file_system files(arguments.data_dir, disk::posix_file_system::access::exclusive);
  auto state = disk::open_bootstrap_state(files, random_nonzero());
  if (!state.outcome) {
    host.log(actors::log_level::info,
             fmt::format("node {} has no data yet, and looks for its cluster in --initial-cluster",
                         arguments.clients.name));
    state = bootstrap_runner(arguments, files, std::move(state), services).run();
  }
  if (!state.outcome)
    return false;
  const auto& [name, id, founders] = *state.outcome;
  if (!founders.empty())
    save_users(arguments.data_dir, *store::user_table::initial(), host);
  disk::complete_bootstrap(files, {id, {cluster::first_member_id}, name}, founders);
  host.log(
      actors::log_level::info,
      fmt::format("{} cluster {} with id {}", founders.empty() ? "joined" : "founded", name, to_string(id)));
  return true;
}

} // namespace troupe::app
