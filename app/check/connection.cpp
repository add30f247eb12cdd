#include "app/check/connection.hpp"

#include <fmt/format.h>

#include <thread>

namespace troupe::check {

using namespace std::chrono_literals;

connection::session::session(const std::string& address, const std::string& password)
    : client(io, address, {.password = password}, {.connect = 500ms, .reply = 10s}) {}

std::optional<net::answer> connection::ask(const std::vector<std::string>& command) {
  if (!is_connected())
    return std::nullopt;
  try {
    return session_->client.ask(command);
  } catch (const std::runtime_error&) {
    leave();
    return std::nullopt;
  }
}

bool connection::is_connected() {
  if (!session_)
    connect();
  return session_ != nullptr;
}

void connection::leave() {
  session_.reset();
  ++next_;
}

bool connection::dial(const std::string& address, const std::string& password) {
  server_ = address;
  try {
    session_ = std::make_unique<session>(address, password);
    return true;
  } catch (const std::runtime_error&) {
    return false;
  }
}

bool connection::follow_sentinel(const std::string& address) {
  if (!dial(address, ""))
    return false;
  const auto master = ask({"SENTINEL", "get-master-addr-by-name", cluster_.service});
  return master && master->elements.size() == 2 &&
         dial(fmt::format("{}:{}", master->elements[0].text, master->elements[1].text), cluster_.password);
}

/// Skips Redis replicas: they reject writes and are allowed to serve stale reads.
void connection::connect() {
  const auto& address = cluster_.addresses[next_ % cluster_.addresses.size()];
  const bool connected =
      cluster_.service.empty() ? dial(address, cluster_.password) : follow_sentinel(address);
  if (!connected)
    return give_up();
  const auto role = ask({"ROLE"});
  if (role && (role->elements.empty() || role->elements[0].text != "master"))
    give_up();
}

void connection::give_up() {
  leave();
  std::this_thread::sleep_for(20ms);
}

live::outcome outcome_of(const std::optional<net::answer>& reply) {
  if (!reply)
    return live::outcome::unknown;
  if (!reply->is_error())
    return live::outcome::done;
  const auto& error = reply->text;
  const bool is_promise = error.starts_with("CLUSTERDOWN") || error.starts_with("READONLY") ||
                          error.starts_with("MOVED") || error.starts_with("LOADING") ||
                          error.starts_with("NOREPLICAS");
  return is_promise ? live::outcome::refused : live::outcome::unknown;
}

} // namespace troupe::check
