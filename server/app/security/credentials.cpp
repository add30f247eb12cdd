#include "server/app/security/credentials.hpp"

#include "actors/net/stream.hpp"
#include "actors/net/tls.hpp"
#include "server/common/passwords.hpp"

#include <arpa/inet.h>
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <fstream>

namespace troupe::app {

namespace {

using actors::log_level;

// ---- inspecting a TLS context that no other thread uses yet

validity_period validity_of(const X509* certificate) {
  const auto seconds = [](const ASN1_TIME* time) {
    std::tm parts{};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? std::int64_t{::timegm(&parts)} : 0;
  };
  return {seconds(X509_get0_notBefore(certificate)), seconds(X509_get0_notAfter(certificate))};
}

std::vector<validity_period> chain_validity(SSL_CTX* tls) {
  std::vector periods{validity_of(SSL_CTX_get0_certificate(tls))};
  const auto* const chain = net::intermediates_of(tls);
  for (int n = 0; n < sk_X509_num(chain); ++n)
    periods.push_back(validity_of(sk_X509_value(chain, n)));
  return periods;
}

std::vector<validity_period> ca_validity(SSL_CTX* tls) {
  std::vector<validity_period> periods;
  auto* const trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(tls));
  for (int n = 0; n < sk_X509_num(trusted); ++n)
    periods.push_back(validity_of(sk_X509_value(trusted, n)));
  sk_X509_pop_free(trusted, X509_free);
  return periods;
}

std::set<std::string> alternative_names(const X509* certificate) {
  std::set<std::string> found;
  auto* const names =
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int n = 0; n < sk_GENERAL_NAME_num(names); ++n) {
    int type = 0;
    const auto* const value =
        static_cast<const ASN1_STRING*>(GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, n), &type));
    if (type != GEN_DNS && type != GEN_IPADD)
      continue;
    const std::string bytes(reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
                            static_cast<std::size_t>(ASN1_STRING_length(value)));
    const bool is_ipv6 = bytes.size() == sizeof(in6_addr);
    char address[INET6_ADDRSTRLEN];
    if (type == GEN_DNS)
      found.insert(bytes);
    else if (is_ipv6 || bytes.size() == sizeof(in_addr))
      found.insert(::inet_ntop(is_ipv6 ? AF_INET6 : AF_INET, bytes.data(), address, sizeof address));
  }
  GENERAL_NAMES_free(names);
  return found;
}

/// Precondition: the context has a certificate.
certificate_summary summarize(asio::ssl::context& tls) {
  const auto* const certificate = SSL_CTX_get0_certificate(tls.native_handle());
  char common_name[256] = "";
  X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, common_name,
                            sizeof common_name);
  certificate_summary summary{
      common_name, alternative_names(certificate),
      std::ranges::min(chain_validity(tls.native_handle()), {}, &validity_period::end), std::nullopt};
  if (!summary.common_name.empty())
    summary.names.insert(summary.common_name);
  if (const auto trusted = ca_validity(tls.native_handle()); !trusted.empty())
    summary.ca_validity = std::ranges::min(trusted, {}, &validity_period::end);
  return summary;
}

/// Throws usage_error unless the certificate, and at least one CA if there are any, are valid now.
void check_validity(asio::ssl::context& tls, const net::tls_files& files) {
  const std::int64_t now = std::time(nullptr);
  for (const auto& [begin, end] : chain_validity(tls.native_handle())) {
    if (end < now)
      throw usage_error(fmt::format("{}: expired at {}", files.certificate, format_unix_seconds(end)));
    if (begin > now)
      throw usage_error(
          fmt::format("{}: not valid before {}", files.certificate, format_unix_seconds(begin)));
  }
  const auto is_current = [now](validity_period period) { return period.begin <= now && now <= period.end; };
  if (!files.ca.empty() && std::ranges::none_of(ca_validity(tls.native_handle()), is_current))
    throw usage_error(fmt::format("{}: contains no CA certificate that is valid now", files.ca));
}

/// Throws usage_error unless the certificate's key usages allow it for one end of a connection.
/// @param purpose  X509_PURPOSE_SSL_SERVER or X509_PURPOSE_SSL_CLIENT
void check_purpose(asio::ssl::context& tls, const net::tls_files& files, int purpose) {
  if (X509_check_purpose(SSL_CTX_get0_certificate(tls.native_handle()), purpose, 0) != 1)
    throw usage_error(fmt::format("{}: unsuitable certificate purpose: its key usages do not allow {}",
                                  files.certificate,
                                  purpose == X509_PURPOSE_SSL_SERVER ? "serverAuth" : "clientAuth"));
}

/// Throws usage_error unless a peer with the same CAs accepts the certificate at that time, on both ends of a
/// connection. Like that peer, it ignores expired certificates that the chain does not need.
void check_peer_certificate(asio::ssl::context& tls, const net::tls_files& files,
                            const std::string& node_name, std::time_t at) {
  if (const auto name = summarize(tls).common_name; name != node_name)
    throw usage_error(
        fmt::format("{}: issued to \"{}\", but this node is \"{}\"", files.certificate, name, node_name));
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    check_purpose(tls, files, purpose);
    const int result = net::verify_own_certificate(tls.native_handle(), purpose, at);
    if (result == X509_V_ERR_CERT_HAS_EXPIRED || result == X509_V_ERR_CERT_NOT_YET_VALID)
      check_validity(tls, files); // names the file and the date
    if (result != X509_V_OK)
      throw usage_error(fmt::format("{}: not trusted by {}: {}", files.certificate, files.ca,
                                    X509_verify_cert_error_string(result)));
  }
}

/// Like `check_peer_certificate`, but only warns of a certificate that is about to become valid, because the
/// clock of its issuer may be a little ahead.
void check_initial_peer_certificate(asio::ssl::context& tls, const net::tls_files& files,
                                    const std::string& node_name, const actors::host& host) {
  constexpr std::int64_t max_early_seconds = 300;
  const std::int64_t now = std::time(nullptr);
  const auto begin = validity_of(SSL_CTX_get0_certificate(tls.native_handle())).begin;
  const bool is_early = now < begin && begin <= now + max_early_seconds;
  check_peer_certificate(tls, files, node_name, is_early ? begin : now);
  if (is_early)
    host.log(log_level::warning, fmt::format("{}: not valid before {}, so peers may refuse it until then",
                                             files.certificate, format_unix_seconds(begin)));
}

/// Throws usage_error if clients that verify the certificate would refuse it, whichever CAs they trust.
void check_client_port_certificate(asio::ssl::context& tls, const net::tls_files& files) {
  check_validity(tls, files);
  check_purpose(tls, files, X509_PURPOSE_SSL_SERVER);
}

/// Whether a client that connects to `name`, a host name or an IP address, accepts the certificate.
bool is_valid_for(asio::ssl::context& tls, const std::string& name) {
  auto* const certificate = SSL_CTX_get0_certificate(tls.native_handle());
  return X509_check_host(certificate, name.data(), name.size(), 0, nullptr) == 1 ||
         X509_check_ip_asc(certificate, name.c_str(), 0) == 1;
}

// ---- files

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

std::string format_unix_seconds(std::int64_t seconds) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(seconds)));
}

credentials::credentials(const server_arguments& arguments, const actors::host& host)
    : host_(host), password_(arguments.clients.password) {
  // The files are hashed before they are loaded, so that no change goes unnoticed.
  if (const auto& files = arguments.tls) {
    add_group("TLS certificates for clients", {files->certificate, files->key, files->ca},
              std::bind_front(&credentials::reload_client_tls, this, *files));
    client_.context = common::client_listener_tls(files);
    client_.summary = summarize(*client_.context);
    try {
      check_client_port_certificate(*client_.context, *files);
    } catch (const usage_error& error) { // the node starts, because the cluster may need its vote
      host_.log(log_level::warning, fmt::format("TLS handshakes with clients may fail: {}", error.what()));
    }
  }
  if (const auto& files = arguments.peer_tls) {
    add_group("peer certificates", {files->certificate, files->key, files->ca},
              std::bind_front(&credentials::reload_peer_tls, this, *files, arguments.clients.name));
    peer_.context = common::peer_tls_context(files);
    check_initial_peer_certificate(*peer_.context, *files, arguments.clients.name, host_);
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

void credentials::reload_client_tls(const net::tls_files& files) {
  auto context = common::client_listener_tls(files).value();
  check_client_port_certificate(context, files);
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
  net::replace_tls_context(*client_.context, std::move(context));
}

void credentials::reload_peer_tls(const net::tls_files& files, const std::string& node_name) {
  auto context = common::peer_tls_context(files).value();
  check_peer_certificate(context, files, node_name, std::time(nullptr));
  peer_.summary = summarize(context);
  net::replace_tls_context(*peer_.context, std::move(context));
}

void credentials::reload_password(const std::string& path) {
  auto password = common::read_password(path);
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
