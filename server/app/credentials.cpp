#include "server/app/credentials.hpp"

#include "server/common/passwords.hpp"
#include "server/net/stream.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

namespace troupe::app {

namespace {

using actors::log_level;

/// Pipes and devices cannot be read twice, and opening them can block.
bool is_stream(const std::string& path) {
  std::error_code ignored;
  return path == "-" || std::filesystem::is_other(path, ignored);
}

/// Follows symbolic links, which is how Kubernetes replaces a Secret. An unreadable file counts as empty.
std::size_t hash_contents(const std::vector<std::string>& paths) {
  std::string contents;
  for (const auto& path : paths) {
    if (std::ifstream file; !is_stream(path)) {
      file.open(path, std::ios::binary);
      for (char chunk[4'096]; file.read(chunk, sizeof chunk).gcount() > 0;)
        contents.append(chunk, static_cast<std::size_t>(file.gcount()));
    }
    contents += '\0';
  }
  return std::hash<std::string>{}(contents);
}

/// OpenSSL's messages for these cases are obscure.
void check_readable(const std::string& path) {
  if (is_stream(path))
    throw usage_error(path + ": not a regular file");
  if (read_file(path).empty())
    throw usage_error(path + ": the file is empty");
}

} // namespace

credentials::credentials(const server_arguments& arguments, const actors::host& host)
    : host_(host), password_(arguments.clients.password) {
  // The files are hashed before they are loaded, so that no change goes unnoticed.
  if (const auto& files = arguments.tls) {
    add_group("TLS certificates for clients", {files->certificate, files->key, files->ca},
              std::bind_front(&credentials::reload_client_tls, this, *files));
    client_.context = client_listener_tls(files);
    client_.summary = summarize(*client_.context);
  }
  if (const auto& files = arguments.peer_tls) {
    add_group("peer certificates", {files->certificate, files->key, files->ca},
              std::bind_front(&credentials::reload_peer_tls, this, *files, arguments.clients.name));
    peer_.context = peer_tls_context(files);
    peer_.summary = summarize(*peer_.context);
  }
  if (const auto& path = arguments.password_file; !path.empty() && !is_stream(path)) {
    add_group("password file", {path}, std::bind_front(&credentials::reload_password, this, path));
    reload_password(path);
  }
}

void credentials::add_group(std::string description, std::vector<std::string> paths,
                            std::function<void()> load) {
  std::erase(paths, "");
  if (std::ranges::any_of(paths, is_stream))
    return;
  const auto hash = hash_contents(paths);
  groups_.push_back({std::move(description), std::move(paths), std::move(load), hash, hash});
}

std::string credentials::password() const {
  const std::lock_guard lock(password_mutex_);
  return password_;
}

void credentials::reload() {
  if (groups_.empty())
    host_.log(log_level::info, "there are no certificate or password files to reload");
  for (auto& group : groups_) {
    group.seen_hash = hash_contents(group.paths);
    group.error.clear();
    reload(group);
  }
}

void credentials::reload_changed() {
  for (auto& group : groups_) {
    const auto hash = hash_contents(group.paths);
    // A failure is retried, because a certificate can become valid without a change.
    if (std::exchange(group.seen_hash, hash) == hash && (hash != group.loaded_hash || !group.error.empty()))
      reload(group);
  }
}

void credentials::reload(file_group& group) {
  try {
    ERR_clear_error(); // Asio would report what an earlier attempt left behind
    std::ranges::for_each(group.paths, check_readable);
    group.load();
    group.loaded_hash = group.seen_hash;
    group.error.clear();
    host_.log(log_level::info, "reloaded the " + group.description);
  } catch (const std::exception& error) {
    if (std::exchange(group.error, error.what()) != error.what())
      host_.log(log_level::error,
                fmt::format("cannot reload, keeping the old {}: {}", group.description, group.error));
  }
}

void credentials::reload_client_tls(const tls_files& files) {
  auto context = client_listener_tls(files).value();
  check_validity(context, files);
  auto summary = summarize(context);
  const auto& current = client_.summary.names;
  const auto is_kept = [&](const std::string& name) {
    return summary.names.contains(name) || is_valid_for(context, name);
  };
  if (!current.empty() && std::ranges::none_of(current, is_kept))
    throw usage_error(
        fmt::format("{}: valid for none of the current names ({}); restart the node to change all names",
                    files.certificate, fmt::join(current, ", ")));
  client_.summary = std::move(summary);
  network::replace_tls_context(*client_.context, std::move(context));
}

void credentials::reload_peer_tls(const tls_files& files, const std::string& node_name) {
  auto context = peer_tls_context(files).value();
  check_validity(context, files);
  auto summary = summarize(context);
  if (summary.common_name != node_name)
    throw usage_error(fmt::format("{}: issued to \"{}\", but this node is \"{}\"", files.certificate,
                                  summary.common_name, node_name));
  check_issuer(context, files);
  peer_.summary = std::move(summary);
  network::replace_tls_context(*peer_.context, std::move(context));
}

void credentials::reload_password(const std::string& path) {
  auto password = read_password(path);
  const std::lock_guard lock(password_mutex_);
  password_ = std::move(password);
}

bool credentials::has_failed() const {
  return std::ranges::any_of(groups_, [](const file_group& group) { return !group.error.empty(); });
}

std::map<std::string, validity_period> credentials::validity() const {
  std::map<std::string, validity_period> periods;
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
