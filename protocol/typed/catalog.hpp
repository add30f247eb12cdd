#pragma once
// Collects the descriptions of a type and of all types within it.

#include "troupe/protocol/typed/changes.hpp"
#include "troupe/protocol/typed/type.hpp"

#include <vector>

namespace troupe::typed {

class type_builder;
/// Fills in the description of one C++ type. Its address identifies that type, which may contain itself.
using describer = void (*)(type_builder&);

/// Returns a new description that is never freed, because a node may run while the process exits.
/// @throws std::invalid_argument if a name repeats, or a declared change is impossible
const type& build_type(describer root);

class type_builder {
 public:
  type& result() { return *result_; }
  /// @param of  null for an enumerator
  void add_part(describer of, std::uint64_t position = 0, std::string_view name = {}, member_id id = {});
  /// Applies to the parts that have been added.
  void apply(const std::vector<change>& changes);

 private:
  friend const type& build_type(describer);
  struct catalog;

  type_builder(catalog& all, type& result) : all_(&all), result_(&result) {}
  static const type& find_or_build(catalog& all, describer wanted);
  part& changed_part(const change& declared);

  catalog* all_;
  type* result_;
  std::vector<member_id> ids_; ///< of the parts
};

} // namespace troupe::typed
