#pragma once
// The scripts that clients have sent. They are part of the replicated state: EVALSHA finds the same ones on
// every node.

#include "store/types/name.hpp"
#include "store/types/tree.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe::kv {

struct known_script {
  text body;
  std::uint64_t place = 0; ///< among those that came with EVAL, from 1 on; 0: with SCRIPT LOAD
};

class known_scripts {
 public:
  /// By the SHA1 of its body, in 40 small hexadecimal digits. Null: there is none.
  const known_script* find(std::string_view sha1) const;
  /// A script that came with EVAL is forgotten after some hundred others: there are clients that write a new
  /// one for each call. One that came with SCRIPT LOAD stays.
  void add(std::string_view sha1, std::string_view body, bool stays);

  /// To copy them takes no time.
  const tree<name, known_script>& all() const { return scripts_; }
  /// For snapshots. False: there is such a script or place.
  bool restore(std::string_view sha1, known_script s);

  /// Of memory, more or less.
  std::size_t used_bytes() const { return bytes_; }

 private:
  void put(const name_view& sha1, known_script s);
  void remove(const name_view& sha1);

  tree<name, known_script> scripts_;
  tree<std::uint64_t, name> places_;
  std::size_t bytes_ = 0;
};

} // namespace troupe::kv
