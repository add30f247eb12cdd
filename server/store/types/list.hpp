#pragma once
// The Redis list type. See collections.hpp for the interface that all collections share.

#include "protocol/snapshot_format.hpp"
#include "server/store/types/quicklist.hpp"

namespace troupe::store {

class list : public quicklist {
 public:
  static constexpr std::string_view type_name = "list";

  void replace(std::size_t index, std::string_view element) {
    erase(index);
    insert(index, element);
  }

  void write_header(std::string&) const {}
  void write(std::size_t index, std::string& out) const { write_text(out, at(index)); }
  void read_header(snapshot_parser&) {}
  void read(snapshot_parser& in) {
    const auto element = in.text();
    if (!in.stopped())
      insert(size(), element);
  }
};

} // namespace troupe::store
