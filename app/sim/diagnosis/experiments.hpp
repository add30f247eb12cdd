#pragma once
// The runs that a diagnosis can play.

#include "testkit/diagnosis/provocation/provoker.hpp"

namespace troupe::sim {

struct experiment {
  enum class purpose {
    first_look,  ///< an easy scenario of the course, which also an unfinished replica can learn from
    survey,      ///< shows the protocol
    calibration, ///< shows its positions and timers
    provocation,
    second_try, ///< of the provocation before it, if that has not reached its situation
    course,
    other_course, ///< is played only with --only
    chaos         ///< stands in for the provocations, which need the protocol
  };

  bool is_course() const {
    return kind == purpose::first_look || kind == purpose::course || kind == purpose::other_course;
  }
  /// A scenario of the course has the seed of the diagnosis, and so is also the ordinary run with that seed.
  std::uint64_t seed_in(std::uint64_t diagnosis_seed) const;
  /// Precondition: it has a script. The arguments must outlive the result.
  std::unique_ptr<diagnosis::provoker> make_provoker(const diagnosis::protocol& known,
                                                     std::string_view transport, std::uint64_t seed,
                                                     diagnosis::script_log& log) const;
  course::scenario make_scenario(const diagnosis::protocol& known, std::string_view transport,
                                 std::uint64_t seed) const;

  std::string name;
  purpose kind;
  const diagnosis::provocation* script = nullptr;
};

/// A finding is shown from the first of these that has it, so the short and clear ones come first.
const std::vector<experiment>& all_experiments();

} // namespace troupe::sim
