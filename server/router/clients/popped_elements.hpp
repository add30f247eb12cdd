#pragma once
// Turns a pop into the elements that it has taken, and those into a write that puts them back.

#include "server/cluster/log_payload.hpp"
#include "server/router/clients/saved_pops.hpp"
#include "server/store/keyspace_state.hpp"

#include <map>

namespace troupe::router {

/// Measures what the elements add to a log entry, and the work of applying it.
std::size_t return_weight(const popped_elements& popped);
/// No more elements join a `popped_elements`, or a write that returns several, at this weight.
inline constexpr std::size_t max_return_weight = 1 << 20;

/// A pop that does not block, as seen just before it is applied.
class observed_pop {
 public:
  /// Returns nothing unless the write is such a pop.
  static std::optional<observed_pop> of(const cluster::log_payload& write, const store::keyspace_data& state);
  /// Appends the elements in the pop's reply to `out`. Precondition: the pop has succeeded.
  void read_reply(std::string_view reply, std::vector<popped_elements>& out) const;

 private:
  cluster::database_index database_ = 0;
  std::string_view push_;
  bool names_key_ = false;                                 ///< the reply begins with the key
  std::map<std::string, wall_time, std::less<>> expiries_; ///< of its keys that exist
};

/// Appends the elements of a held pop to `out`.
void copy_held_pop(const store::held_pop& pop, wall_time expires_at, std::vector<popped_elements>& out);

/// Whether the key is missing, or has the type that the elements came from.
bool fits_key(const popped_elements& popped, const store::keyspace_data& state);

/// Returns a user that may run EXEC, if there is one.
std::optional<cluster::caller> find_exec_caller(const store::user_table& users);

/// Returns a write that puts the elements back, even above `maxmemory`. It has no effect if the key's slot is
/// not served, and can abort if the key changes first.
/// @param latest_first  not empty, and all of one key
cluster::run_transaction make_return(std::span<const popped_elements* const> latest_first,
                                     const store::keyspace_data& state, cluster::caller caller);

} // namespace troupe::router
