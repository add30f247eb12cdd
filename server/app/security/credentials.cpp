#include "server/app/security/credentials.hpp"

#include "actors/net/authorities.hpp"
#include "actors/net/stream.hpp"
#include "server/common/passwords.hpp"
#include "server/store/acl/password.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>

namespace troupe::app {

namespace {

using actors::log_level;

/// Whether a client that connects to `name`, a host name or an IP address, accepts the certificate.
bool is_valid_for(asio::ssl::context& tls, const std::string& name) {
  auto* const certificate = SSL_CTX_get0_certificate(tls.native_handle());
  return X509_check_host(certificate, name.data(), name.size(), 0, nullptr) == 1 ||
         X509_check_ip_asc(certificate, name.c_str(), 0) == 1;
}

/// Whether the cluster stores passwords for the user, which may be null. A node then ignores its own.
bool has_stored_passwords(const store::user_ptr& user) { return user && !user->has_nopass; }

bool is_overridden(const std::string& password, const store::user_ptr& user) {
  return !password.empty() && has_stored_passwords(user) &&
         !has_password(*user, store::hash_password(password));
}

} // namespace

credentials::credentials(const server_arguments& arguments, const actors::host& host) try
    : host_(host), trust_(arguments.clients.name), password_(arguments.clients.password) {
  if (const auto& files = arguments.tls) {
    add_group("TLS certificates for clients", {files->certificate, files->key, files->ca},
              std::bind_front(&credentials::reload_client_tls, this, *files));
    client_.context = common::client_listener_tls(files);
    client_.summary = net::summarize(*client_.context);
    try {
      net::check_client_port_certificate(*client_.context, *files);
    } catch (const net::tls_error& error) { // the node starts, because the cluster may need its vote
      host_.log(log_level::warning, fmt::format("TLS handshakes with clients may fail: {}", error.what()));
    }
  }
  if (const auto& files = arguments.peer_tls) {
    add_group("peer certificates", {files->certificate, files->key, files->ca},
              std::bind_front(&credentials::reload_peer_tls, this, *files, arguments.clients.name));
    peer_.context = common::peer_tls_context(files);
    if (const auto warning = net::check_initial_peer_certificate(
            *peer_.context, *files, arguments.clients.name, std::chrono::minutes(5));
        !warning.empty())
      host_.log(log_level::warning, warning);
    peer_.summary = net::summarize(*peer_.context);
  }
  check_separate_authorities(client_tls(), peer_tls());
  exclude_each_other();
  if (const auto& path = arguments.password_file; !path.empty() && !net::watched_files::is_stream(path)) {
    add_group("password file", {path}, std::bind_front(&credentials::reload_password, this, path));
    reload_password(path);
  }
} catch (const net::tls_error& error) {
  throw usage_error(error.what());
}

void credentials::add_group(std::string description, std::vector<std::string> paths,
                            std::function<void()> load) {
  std::erase(paths, "");
  if (std::ranges::none_of(paths, net::watched_files::is_stream))
    groups_.emplace_back(std::move(description), std::move(paths), std::move(load),
                         [this](log_level level, const std::string& line) { host_.log(level, line); });
}

std::string credentials::password() const {
  const std::lock_guard lock(mutex_);
  return password_;
}

void credentials::set_users(const store::user_table_ptr& replicated) {
  const std::lock_guard lock(mutex_);
  const auto previous = std::exchange(default_user_, replicated ? replicated->default_user() : nullptr);
  if (is_overridden(password_, default_user_) && !is_overridden(password_, previous))
    host_.log(log_level::warning, "the password that this node was given has no effect, because the cluster "
                                  "stores other passwords for the user default");
}

void credentials::set_members(std::vector<net::known_member> members) {
  const std::lock_guard lock(mutex_);
  members_ = std::move(members);
}

std::vector<net::known_member> credentials::members() const {
  const std::lock_guard lock(mutex_);
  return members_;
}

std::vector<std::string> credentials::problems() const {
  const std::lock_guard lock(mutex_);
  return problems_;
}

void credentials::update_problems() {
  std::vector<std::string> found;
  for (const auto& group : groups_)
    found.push_back(group.error());
  const auto distrust = peer_.context ? trust_.problem(*peer_.context, members()) : "";
  if (std::exchange(distrust_, distrust) != distrust && !distrust.empty())
    host_.log(log_level::warning, distrust);
  found.push_back(distrust);
  std::erase(found, "");
  const std::lock_guard lock(mutex_);
  problems_ = std::move(found);
}

void credentials::reload() {
  if (groups_.empty())
    host_.log(log_level::info, "there are no certificate or password files to reload");
  std::ranges::for_each(groups_, &net::watched_files::reload);
  update_problems();
}

void credentials::reload_changed() {
  std::ranges::for_each(groups_, &net::watched_files::reload_if_changed);
  update_problems();
}

void credentials::check_separate_authorities(asio::ssl::context* clients, asio::ssl::context* peers) {
  if (!clients || !peers)
    return;
  const auto of_clients = net::accepted_authorities(clients->native_handle(), peers->native_handle());
  const auto of_peers = net::accepted_authorities(peers->native_handle(), clients->native_handle());
  if (net::intersects(of_clients, of_peers) || net::certified_streams::uses_any(*peer_tls(), of_clients) ||
      net::certified_streams::uses_any(*client_tls(), of_peers))
    throw usage_error(
        "--tls-ca and --peer-certs share a CA, or a CA of one is above a CA of the other, so a client with a "
        "certificate could join the cluster. Issue the clients' certificates from a CA of their own, and "
        "give only that to --tls-ca: troupe-admin certificates NEW-DIRECTORY NAME...");
}

void credentials::exclude_each_other() {
  if (!client_.context || !peer_.context)
    return;
  auto &clients = *client_.context, &peers = *peer_.context;
  peer_.other_port.set(peers, net::accepted_authorities(clients.native_handle(), peers.native_handle()));
  client_.other_port.set(clients, net::accepted_authorities(peers.native_handle(), clients.native_handle()));
}

void credentials::reload_client_tls(const net::tls_files& files) {
  auto context = common::client_listener_tls(files).value();
  net::check_client_port_certificate(context, files);
  check_separate_authorities(&context, peer_tls());
  auto summary = net::summarize(context);
  const auto& current = client_.summary.names;
  const auto is_kept = [&](const std::string& name) {
    return summary.names.contains(name) || is_valid_for(context, name);
  };
  if (!current.empty() && std::ranges::none_of(current, is_kept))
    throw usage_error(
        fmt::format("{}: valid for none of the current names ({}); restart the node to change all names",
                    files.certificate, fmt::join(current, ", ")));
  client_.summary = std::move(summary);
  net::replace_tls_context(*client_.context, std::move(context));
  exclude_each_other();
}

void credentials::reload_peer_tls(const net::tls_files& files, const std::string& node_name) {
  auto context = common::peer_tls_context(files).value();
  net::check_peer_certificate(context, files, node_name, std::time(nullptr));
  check_separate_authorities(client_tls(), &context);
  auto summary = net::summarize(context);
  try {
    trust_.replace(*peer_.context, std::move(context), files, members());
  } catch (const net::tls_error&) {
    has_refused_peer_files_ = true;
    throw;
  }
  exclude_each_other();
  has_refused_peer_files_ = false;
  peer_.summary = std::move(summary);
}

void credentials::reload_password(const std::string& path) {
  auto password = common::read_password(path);
  const std::lock_guard lock(mutex_);
  if (password != password_ && has_stored_passwords(default_user_) &&
      (is_overridden(password, default_user_) || !is_overridden(password_, default_user_)))
    throw usage_error(
        fmt::format("{}: the cluster stores the passwords of the user default, so this file cannot "
                    "replace one. Do that with ACL SETUSER default >NEW <OLD",
                    path));
  password_ = std::move(password);
}

bool credentials::has_failed() const {
  return std::ranges::any_of(groups_, [](const auto& group) { return !group.error().empty(); });
}

std::map<std::string, net::validity_period> credentials::validity() const {
  std::map<std::string, net::validity_period> periods;
  const auto add = [&periods](const std::string& role, const tls_endpoint& endpoint) {
    if (endpoint.context)
      periods[role] = endpoint.summary.validity;
    if (endpoint.summary.ca_validity)
      periods[role + "_ca"] = *endpoint.summary.ca_validity;
  };
  add("client", client_);
  add("peer", peer_);
  return periods;
}

} // namespace troupe::app
