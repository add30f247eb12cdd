#pragma once
// The file in which a node that stops keeps its undelivered pops. See server/docs/design/clients.md.

#include "actors/runtime/host.hpp"
#include "server/router/clients/saved_pops.hpp"

#include <optional>

namespace troupe::app {

/// Returns nothing if the file is missing. Only warns if it cannot be read.
std::optional<router::saved_pops> load_pops(const std::string& directory, const actors::host& host);

/// Removes the file if there is nothing to save. Only warns if it fails: a node recognizes an outdated file.
void save_pops(const std::string& directory, const std::optional<router::saved_pops>& pops,
               const actors::host& host);

} // namespace troupe::app
