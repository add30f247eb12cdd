#pragma once
// The events of all runs of one command, and their file.

#include "protocol/types.hpp"

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <zstd.h>

namespace troupe::test {

/// Ends the program at once, because the simulator catches some exceptions and goes on.
[[noreturn]] inline void give_up(const std::string& reason) {
  std::fputs(("recorded_sim: " + reason + '\n').c_str(), stderr);
  std::_Exit(3);
}

/// A callback of a process_cluster, or the return from a call of it.
struct tape_event {
  char kind = 0;
  replica_id replica{0};
  std::uint64_t value = 0;
  std::string text{}; ///< without a null character
  duration delay{0};  ///< by which the clock has advanced
};

/// The file is one Zstandard frame, which `zstdcat` prints. Its first line has the delays, and the rest has
/// the events. The delays are random, and would keep the repeated events from being compressed well.
class tape {
 public:
  void write(const tape_event& event) {
    delays_ << event.delay.count() << ' ';
    events_ << event.kind << event.replica.value << ' ' << event.value << ' ' << event.text << '\0';
  }

  /// At the end, returns an event of the kind 0.
  tape_event read() {
    tape_event event;
    duration::rep delay = 0;
    delays_ >> delay;
    event.delay = duration(delay);
    std::getline((events_ >> event.kind >> event.replica.value >> event.value).ignore(), event.text, '\0');
    return event;
  }

  void save(const std::filesystem::path& path) const {
    constexpr int level = 12; // 17 takes six times as long, and gains nothing
    const auto text = delays_.str() + '\n' + events_.str();
    std::string packed(ZSTD_compressBound(text.size()), '\0');
    packed.resize(ZSTD_compress(packed.data(), packed.size(), text.data(), text.size(), level));
    if (!(std::ofstream(path, std::ios::binary) << packed << std::flush))
      give_up("cannot write " + path.string());
  }

  void load(const std::filesystem::path& path) {
    std::ostringstream file;
    file << std::ifstream(path, std::ios::binary).rdbuf();
    const auto packed = file.view();
    const auto size = ZSTD_getFrameContentSize(packed.data(), packed.size());
    if (size >= ZSTD_CONTENTSIZE_ERROR)
      give_up("cannot read " + path.string());
    std::string text(size, '\0');
    ZSTD_decompress(text.data(), text.size(), packed.data(), packed.size());
    const auto end_of_delays = text.find('\n');
    delays_.str(text.substr(0, end_of_delays));
    events_.str(text.substr(end_of_delays + 1));
  }

 private:
  std::stringstream delays_;
  std::stringstream events_;
};

} // namespace troupe::test
