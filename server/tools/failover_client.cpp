#include "server/tools/failover_client.hpp"

#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <thread>

namespace troupe::tools {

using namespace std::chrono_literals;

namespace {

std::unique_ptr<net::resp_client> log_in(const std::string& address, const std::string& password) {
  return std::make_unique<net::resp_client>(address, net::resp_client::credentials{.password = password},
                                            net::client_timeouts{.connect = 500ms, .reply = 10s});
}

} // namespace

std::optional<net::resp_reply> failover_client::execute(const std::vector<std::string>& command) {
  auto replies = execute_all({command});
  return replies ? std::optional(std::move(replies->front())) : std::nullopt;
}

std::optional<std::vector<net::resp_reply>>
failover_client::execute_all(const std::vector<std::vector<std::string>>& commands,
                             std::size_t max_reply_bytes) {
  if (!ensure_connected())
    return std::nullopt;
  server_ = session_->address();
  try {
    return session_->call_all(commands, max_reply_bytes);
  } catch (const std::runtime_error&) {
    disconnect();
    return std::nullopt;
  }
}

std::optional<net::resp_reply> failover_client::execute_write(const std::vector<std::string>& command) {
  auto reply = execute(command);
  if (target_.wait_replicas == 0 || outcome_of(reply) != outcome::ok)
    return reply;
  const auto replicas = execute({"WAIT", std::to_string(target_.wait_replicas), "1000"});
  if (!replicas || store::parse_integer(replicas->text).value_or(0) < target_.wait_replicas)
    return std::nullopt;
  return reply;
}

std::optional<net::resp_reply>
failover_client::follow_redirects(const std::function<std::optional<net::resp_reply>()>& attempt) {
  constexpr int max_redirects = 5;
  auto reply = attempt();
  const auto home = server_;
  for (int n = 0; n < max_redirects && reply && reply->is_error() && reply->text.starts_with("MOVED "); ++n) {
    if (!session_ || !switch_to(reply->text.substr(reply->text.rfind(' ') + 1)))
      break;
    ++redirects_;
    reply = attempt();
  }
  if (session_)
    switch_to(home);
  return reply;
}

/// Precondition: there is a session. It stays the current one if the address is unreachable.
bool failover_client::switch_to(const std::string& address) {
  if (address == session_->address())
    return true;
  auto& other = parked_[address];
  try {
    if (!other)
      other = log_in(address, target_.password);
  } catch (const std::runtime_error&) {
    return false;
  }
  auto previous = std::exchange(session_, std::move(other));
  const auto previous_address = previous->address();
  parked_[previous_address] = std::move(previous);
  return true;
}

bool failover_client::ensure_connected() {
  if (!session_)
    connect();
  return session_ != nullptr;
}

void failover_client::disconnect() {
  session_.reset();
  parked_.clear();
  ++next_address_;
}

bool failover_client::dial(const std::string& address, const std::string& password) {
  server_ = address;
  try {
    session_ = log_in(address, password);
    return true;
  } catch (const std::runtime_error& error) {
    dial_error_ = error.what();
    return false;
  }
}

bool failover_client::follow_sentinel(const std::string& address) {
  if (!dial(address, ""))
    return false;
  const auto master = execute({"SENTINEL", "get-master-addr-by-name", target_.sentinel_master});
  return master && master->elements.size() == 2 &&
         dial(fmt::format("{}:{}", master->elements[0].text, master->elements[1].text), target_.password);
}

/// Redis replicas reject writes and are allowed to serve stale reads. The followers of a shard only look like
/// them.
bool failover_client::accepts_writes() {
  const auto role = execute({"ROLE"});
  if (!role || role->elements.empty())
    return false;
  if (role->elements[0].text == "master")
    return true;
  const auto info = execute({"INFO", "shards"});
  return info && info->text.find("shard_name:") != std::string::npos;
}

void failover_client::connect() {
  const auto& address = target_.addresses[next_address_ % target_.addresses.size()];
  const bool connected =
      target_.sentinel_master.empty() ? dial(address, target_.password) : follow_sentinel(address);
  if (!connected)
    return back_off();
  if (!accepts_writes()) {
    if (session_) // otherwise the failed command has disconnected, and a second time would skip an address
      back_off();
    return;
  }
  if (target_.database != 0 &&
      outcome_of(execute({"SELECT", std::to_string(target_.database)})) != outcome::ok)
    back_off();
}

void failover_client::back_off() {
  disconnect();
  std::this_thread::sleep_for(20ms);
}

std::string tagged_key(std::string_view name, int tag) {
  constexpr int tag_count = 8;
  return fmt::format("{}{{{}}}", name, tag % tag_count);
}

outcome outcome_of(const std::optional<net::resp_reply>& reply) {
  if (!reply)
    return outcome::unknown;
  if (!reply->is_error())
    return outcome::ok;
  const auto& error = reply->text;
  const bool is_definite_failure = error.starts_with("CLUSTERDOWN") || error.starts_with("READONLY") ||
                                   error.starts_with("MOVED") || error.starts_with("LOADING") ||
                                   error.starts_with("NOREPLICAS") || error.starts_with("OOM") ||
                                   error.starts_with("NOSPACE") || error.starts_with("EXECABORT") ||
                                   error.starts_with("ERR The leader changed twice") ||
                                   error.find("this command had no effect") != error.npos;
  return is_definite_failure ? outcome::failed : outcome::unknown;
}

} // namespace troupe::tools
