#pragma once
// The certificates and the password of a node, which change while it runs.

#include "server/app/process/listeners.hpp"
#include "server/common/tls.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <set>

namespace troupe::app {

/// In seconds since the Unix epoch.
struct validity_period {
  std::int64_t begin = 0;
  std::int64_t end = 0;
};

struct certificate_summary {
  std::string common_name;
  std::set<std::string> names;                ///< the common name, DNS names and IP addresses
  validity_period validity;                   ///< of the certificate in the chain that expires first
  std::optional<validity_period> ca_validity; ///< likewise for the CA file, if there is one
};

/// `2026-03-02 09:14:07 UTC`
std::string format_unix_seconds(std::int64_t seconds);

/// `client_tls`, `peer_tls` and `password` are thread-safe. The other functions belong to one thread.
class credentials {
 public:
  /// @param host  must outlive this object
  /// @throws usage_error
  credentials(const server_arguments& arguments, const actors::host& host);
  credentials(const credentials&) = delete;
  credentials& operator=(const credentials&) = delete;

  /// Null without TLS. Only for the functions of stream.hpp; see `net::replace_tls_context`.
  asio::ssl::context* client_tls() { return pointer_to(client_.context); }
  asio::ssl::context* peer_tls() { return pointer_to(peer_.context); }
  std::string password() const;

  /// Reads all files again. Those that are invalid are logged, and what they would replace stays in use.
  void reload();
  /// The same for the files that have changed, once two calls in a row have seen the same contents: a
  /// certificate and its key are rarely replaced at the same instant.
  void reload_changed();
  bool has_failed() const;
  /// By role: `client`, `client_ca`, `peer` and `peer_ca`.
  std::map<std::string, validity_period> validity() const;

 private:
  struct tls_endpoint {
    std::optional<asio::ssl::context> context;
    certificate_summary summary;
  };
  /// Files that are replaced together.
  struct file_group {
    std::string description;
    std::vector<std::string> paths;
    std::function<void()> load;  ///< throws usage_error
    std::size_t loaded_hash = 0; ///< of the contents that are in use
    std::size_t seen_hash = 0;   ///< at the last look
    std::string error{};         ///< of the last attempt
  };

  void add_group(std::string description, std::vector<std::string> paths, std::function<void()> load);
  void reload(file_group& group);
  void reload_client_tls(const net::tls_files& files);
  void reload_peer_tls(const net::tls_files& files, const std::string& node_name);
  void reload_password(const std::string& path);

  const actors::host& host_;
  tls_endpoint client_, peer_;
  std::vector<file_group> groups_;
  mutable std::mutex password_mutex_;
  std::string password_;
};

} // namespace troupe::app
