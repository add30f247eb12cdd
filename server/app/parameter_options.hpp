#pragma once
// The parameters of CONFIG SET as options.

#include "app/command_line.hpp"
#include "server/resp/settings.hpp"

namespace troupe::app {

class parameter_options {
 public:
  /// Adds `--NAME` and `TROUPE_NAME` for each parameter that is not an option of `app` yet.
  explicit parameter_options(CLI::App& app);

  /// Call after parsing. Sets the parameters of this node, and returns the cluster-wide ones.
  /// @throws usage_error
  std::vector<cluster::setting> apply(redis::settings& config) const;

 private:
  std::vector<const CLI::Option*> options_;
};

/// Why CONFIG SET would reject the value; empty if it would not.
std::string check_parameter(const redis::settings& config, std::string_view name, std::string_view value);

} // namespace troupe::app
