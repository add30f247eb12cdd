#include "server/app/process/process_services.hpp"

#include "server/app/monitoring/live_page.hpp"
#include "server/app/process/timer_threads.hpp"
#include "server/resp/node/user_directory.hpp"

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include <csignal>

namespace troupe::app {

using namespace std::chrono_literals;

namespace {

constexpr auto service_interval = 250ms;
constexpr auto max_loop_stall = 60s;

std::atomic<bool> is_reload_requested{false};

std::unique_ptr<net::http_server> start_http(const server_arguments& arguments, asio::ssl::context* tls,
                                             const actors::host& host) {
  if (!arguments.http_port)
    return nullptr;
  auto http = std::make_unique<net::http_server>(tls, arguments.clients.certificates,
                                                 std::bind_front(host.log, actors::log_level::warning));
  resp::user_directory users; // until the node knows those of its cluster
  users.set_node_password(arguments.clients.password);
  http->set_users(users.table());
  http->publish("/", "text/html; charset=utf-8", std::string(live_page()));
  http->publish_probe("/livez", "");
  http->publish_probe("/readyz", "the node is starting");
  listen_on(arguments.bind, *arguments.http_port, [&](const std::string& address, std::uint16_t port) {
    http->listen(address, port);
    return http->port();
  });
  host.log(actors::log_level::info, fmt::format("listening for HTTP on port {0}: http{1}://localhost:{0}",
                                                http->port(), tls != nullptr ? "s" : ""));
  return http;
}

} // namespace

struct process_services::watched_loop {
  asio::io_context* io = nullptr;
  std::string purpose;
  password_handler on_password;
  std::string password;                ///< the last one passed to the handler; belongs to the loop
  std::atomic<bool> is_pending{false}; ///< a handler has been posted and has not run
  std::chrono::milliseconds waited{0}; ///< counted in intervals, so that a paused process has no stall
};

process_services::process_services(const server_arguments& arguments, const actors::host& host)
    : host_(host), credentials_(arguments, host),
      http_(start_http(arguments, credentials_.client_tls(), host)),
      health_(host, http_.get(), arguments.data_dir) {
  // Unlike Asio's handler, this one restarts the system calls that it interrupts.
  std::signal(SIGHUP, [](int) { is_reload_requested = true; });
  health_.set_waiting("the node is starting");
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

process_services::loop_watch process_services::watch(asio::io_context& io, std::string purpose,
                                                     password_handler on_password) {
  const auto loop = std::make_shared<watched_loop>();
  loop->io = &io;
  loop->purpose = std::move(purpose);
  loop->on_password = std::move(on_password);
  const std::lock_guard lock(mutex_);
  loops_.push_back(loop);
  return {loop.get(), [this, loop](void*) {
            const std::lock_guard removal_lock(mutex_);
            std::erase(loops_, loop);
            if (loop->on_password) // a queued handler may still run
              loop->on_password = nullptr;
          }};
}

void process_services::run(const std::stop_token& stop) {
  for (auto elapsed = 0ms; !stop.stop_requested(); elapsed += service_interval) {
    if (is_reload_requested.exchange(false))
      credentials_.reload();
    else if (elapsed % 2s == 0ms)
      credentials_.reload_changed();
    check_loops();
    if (elapsed % 1s == 0ms)
      health_.check_environment(credentials_);
    sleep_unless_stopped(stop, service_interval);
  }
}

void process_services::check_loops() {
  std::string failure;
  const std::lock_guard lock(mutex_);
  for (const auto& loop : loops_) {
    if (loop->is_pending.exchange(true)) {
      loop->waited += service_interval;
      if (loop->waited >= max_loop_stall)
        failure = fmt::format("the event loop for {} has hung for {} s", loop->purpose, loop->waited / 1s);
      continue;
    }
    loop->waited = 0ms;
    asio::post(*loop->io, [loop, password = credentials_.password()] {
      if (loop->on_password && std::exchange(loop->password, password) != password)
        loop->on_password(password);
      loop->is_pending = false;
    });
  }
  if (http_)
    http_->publish_probe("/livez", failure);
}

} // namespace troupe::app
