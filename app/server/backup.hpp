#pragma once

namespace troupe::app {

/// `troupe-server backup FROM TO`: a new cluster of one server out of the directory of another. Returns the
/// exit status.
int copy_store(int argc, char** argv);

} // namespace troupe::app
