#pragma once
// The certificates of a `troupe::node`, which change while it runs.

#include "actors/net/certificate_checks.hpp"
#include "actors/net/peer_trust.hpp"
#include "actors/net/watched_files.hpp"
#include "actors/node/types.hpp"

#include <filesystem>

namespace troupe::actors {

class node_certificates {
 public:
  /// Loads the files. A certificate that the peers will refuse is an error here, where its file is known.
  /// @param directory  see `node_options::peer_certs`
  /// @throws net::tls_error
  node_certificates(const std::filesystem::path& directory, const std::string& name,
                    const decltype(host::log)& log);
  node_certificates(const node_certificates&) = delete;
  node_certificates& operator=(const node_certificates&) = delete;

  /// Only for the functions of stream.hpp, on any thread; see `net::replace_tls_context`.
  asio::ssl::context& context() { return context_; }
  /// Loads the files again if they have changed. Returns what the status should say, or an empty string.
  std::string check(const std::map<std::string, member_status>& members);

 private:
  void reload(const std::string& name);

  decltype(host::log) log_;
  net::tls_files files_;
  net::watched_files watched_;
  asio::ssl::context context_;
  net::certificate_summary summary_;
  net::peer_trust trust_;
  std::vector<net::known_member> members_; ///< as of the current `check`
  std::string warning_;                    ///< the one that was logged last
};

} // namespace troupe::actors
