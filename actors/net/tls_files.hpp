#pragma once

#include <string>

namespace troupe::net {

struct tls_files {
  std::string certificate;
  std::string key;
  std::string ca; ///< CA that verifies the other side's certificate; may be empty
};

/// The files of the node `name` in a directory that `troupe-admin certificates` has written.
inline tls_files certificate_files(const std::string& directory, const std::string& name) {
  const auto stem = directory + '/' + name;
  return {stem + ".pem", stem + ".key", directory + "/ca.pem"};
}

} // namespace troupe::net
