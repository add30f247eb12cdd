#pragma once
// Loads certificates and passwords again when their files change.

#include "actors/runtime/host.hpp"

#include <string>
#include <vector>

namespace troupe::net {

/// Files that are replaced together. It compares their contents, and follows symbolic links, which is how
/// Kubernetes replaces a Secret.
class watched_files {
 public:
  /// Whether a path names a pipe or a device. Those cannot be read twice, and opening them can block.
  static bool is_stream(const std::string& path);

  /// Create it before the files are first loaded, so that no change goes unnoticed.
  /// @param description  for the log, such as "peer certificates"
  /// @param load  throws if the files are invalid. What they would replace must then stay in use
  watched_files(std::string description, std::vector<std::string> paths, std::function<void()> load,
                decltype(actors::host::log) log);

  /// Loads the files, and logs the result.
  void reload();
  /// The same if they have changed, once two calls in a row have seen the same contents: a certificate and
  /// its key are rarely replaced at the same instant.
  void reload_if_changed();
  /// Why the last attempt has failed; empty if it has not.
  const std::string& error() const { return error_; }

 private:
  void try_load();

  std::string description_;
  std::vector<std::string> paths_;
  std::function<void()> load_;
  decltype(actors::host::log) log_;
  std::size_t loaded_hash_; ///< of the contents that are in use
  std::size_t seen_hash_;   ///< at the last look
  std::string error_;
};

} // namespace troupe::net
