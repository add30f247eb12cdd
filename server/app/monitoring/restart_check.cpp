#include "server/app/monitoring/restart_check.hpp"

#include "actors/disk/recover.hpp"
#include "server/app/process/timer_threads.hpp"
#include "server/app/security/credentials.hpp"

#include <fmt/format.h>
#include <openssl/err.h>

#include <algorithm>
#include <ctime>
#include <filesystem>

namespace troupe::app {

namespace {

/// The files that a start reads outside the data directory.
std::vector<std::string> option_files(const server_arguments& arguments) {
  std::vector paths{arguments.config_path, arguments.password_file};
  for (const auto& files : {arguments.tls, arguments.peer_tls})
    if (files)
      paths.insert(paths.end(), {files->certificate, files->key, files->ca});
  std::erase(paths, "");
  return paths;
}

server_arguments parse_again(std::vector<std::string> command_line) {
  std::vector<char*> argv;
  for (auto& word : command_line)
    argv.push_back(word.data());
  app::command_line app("", "troupe-server");
  return parse_server_arguments(app, static_cast<int>(argv.size()), argv.data()).value();
}

} // namespace

restart_check::restart_check(const server_arguments& arguments, const actors::host& host)
    : host_(host), next_arguments_(arguments) {
  if (!arguments.data_dir.empty())
    directory_.emplace(arguments.data_dir);
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

void restart_check::run(const std::stop_token& stop) {
  // Reading a large file takes minutes, so the other checks run in its pauses.
  const auto pause = [&] {
    report(find_obstacle());
    return sleep_unless_stopped(stop, std::chrono::seconds(1));
  };
  for (bool is_running = sleep_unless_stopped(stop, std::chrono::seconds(1)); is_running;
       is_running = !stop.stop_requested() && pause())
    if (directory_)
      directory_->read_due_files(pause);
}

void restart_check::report(const finding& found) {
  if (!finding_.update(found))
    return;
  if (found == finding{})
    host_.log(actors::log_level::info, "this node can restart again");
  else
    host_.log(actors::log_level::warning,
              fmt::format("this node {}: {}", consequence_of(found.obstacle), found.reason));
  obstacle_ = found.obstacle;
}

restart_check::finding restart_check::find_obstacle() {
  auto checking = cluster::restart_obstacle::data_directory;
  try {
    if (directory_)
      directory_->run(has_snapshot_);
    if (!are_options_due())
      return {};
    valid_until_ = 0;
    checking = cluster::restart_obstacle::configuration;
    if (!next_arguments_.config_path.empty())
      next_arguments_ = parse_again(next_arguments_.command_line);
    checking = cluster::restart_obstacle::credentials;
    return check_credentials();
  } catch (const disk::log_damaged& damage) {
    return {checking, damage.evidence()};
  } catch (const std::exception& error) {
    return {checking, error.what()};
  }
}

bool restart_check::are_options_due() {
  std::string stamps;
  for (const auto& path : option_files(next_arguments_)) {
    if (std::error_code ignored; path == "-" || std::filesystem::is_other(path, ignored))
      return false; // a pipe cannot be read twice
    stamps += disk::file_stamp(path);
  }
  return std::exchange(option_stamps_, stamps) != stamps || std::time(nullptr) > valid_until_;
}

/// Open connections outlast a certificate, so a node with an expired one works until it restarts.
restart_check::finding restart_check::check_credentials() {
  ERR_clear_error(); // Asio would report what an earlier attempt left behind
  actors::host silent;
  silent.log = [](actors::log_level, const std::string&) {};
  const std::int64_t now = std::time(nullptr);
  std::int64_t first_expiry = INT64_MAX;
  for (const auto& [role, period] : credentials(next_arguments_, silent).validity()) {
    if (period.begin <= now && now <= period.end)
      first_expiry = std::min(first_expiry, period.end);
    else if (role != "client") // it may be unused, because loading has verified the peer's chain
      first_expiry = std::min(first_expiry, now + 60);
    else
      return {cluster::restart_obstacle::client_certificate,
              fmt::format("{}: valid only from {} to {}", next_arguments_.tls.value().certificate,
                          net::format_unix_seconds(period.begin), net::format_unix_seconds(period.end))};
  }
  valid_until_ = first_expiry;
  return {};
}

} // namespace troupe::app
