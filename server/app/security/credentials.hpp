#pragma once
// The certificates and the password of a node, which change while it runs.

#include "actors/net/certificate_checks.hpp"
#include "actors/net/certified_streams.hpp"
#include "actors/net/peer_trust.hpp"
#include "actors/net/watched_files.hpp"
#include "server/app/process/listeners.hpp"
#include "server/common/tls.hpp"
#include "server/store/acl/user_table.hpp"

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>

namespace troupe::app {

/// The functions that precede `reload` are thread-safe. The others belong to one thread.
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
  /// A new password must be consistent with these.
  /// @param replicated  without the node's password; null if unknown
  void set_users(const store::user_table_ptr& replicated);
  /// New peer certificates must leave this node a quorum of these.
  void set_members(std::vector<net::known_member> members);
  /// For the status: the reloads that have failed, and the members that one has disconnected.
  std::vector<std::string> problems() const;
  /// Whether a restart would load peer certificates with which this node has no quorum.
  bool has_refused_peer_files() const { return has_refused_peer_files_; }

  /// Reads all files again. Those that are invalid are logged, and what they would replace stays in use.
  void reload();
  /// The same for the files that have changed; see `watched_files::reload_if_changed`.
  void reload_changed();
  bool has_failed() const;
  /// By role: `client`, `client_ca`, `peer` and `peer_ca`.
  std::map<std::string, net::validity_period> validity() const;

 private:
  struct tls_endpoint {
    std::optional<asio::ssl::context> context;
    net::certificate_summary summary;
    net::certified_streams::exclusion other_port; ///< of the CAs that the other endpoint accepts
  };

  void add_group(std::string description, std::vector<std::string> paths, std::function<void()> load);
  /// Throws usage_error if a client's certificate could pass for a peer's with these contexts, as far as
  /// their files and the open connections show. Either context may be null.
  void check_separate_authorities(asio::ssl::context* clients, asio::ssl::context* peers);
  /// Makes each port refuse the chains that show a link which is not in the files.
  void exclude_each_other();
  void reload_client_tls(const net::tls_files& files);
  void reload_peer_tls(const net::tls_files& files, const std::string& node_name);
  void reload_password(const std::string& path);
  std::vector<net::known_member> members() const;
  void update_problems();

  const actors::host& host_;
  tls_endpoint client_, peer_;
  std::vector<net::watched_files> groups_;
  net::peer_trust trust_;
  std::string distrust_; ///< the last problem of `trust_`
  std::atomic<bool> has_refused_peer_files_ = false;

  mutable std::mutex mutex_; ///< guards this group
  std::string password_;
  store::user_ptr default_user_; ///< as the cluster stores it; null if unknown
  std::vector<net::known_member> members_;
  std::vector<std::string> problems_;
};

} // namespace troupe::app
