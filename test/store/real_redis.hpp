#pragma once
// Debian's Redis, to compare with.

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <sys/types.h>

namespace troupe::test {

struct redis_version {
  int major = 0;
  int minor = 0;

  auto operator<=>(const redis_version&) const = default;
};

/// The release whose behaviour Troupe implements.
inline constexpr redis_version reference_version{7, 0};

/// Listens on a socket in a directory of its own, and ends with this object.
class real_redis {
 public:
  static bool is_installed();

  /// @param port  of this machine, where it listens as well; 0: nowhere
  explicit real_redis(std::uint16_t port = 0);
  ~real_redis();
  real_redis(const real_redis&) = delete;
  real_redis& operator=(const real_redis&) = delete;

  /// The `redis_version` that INFO reports.
  redis_version version() const;

  /// A connection that speaks RESP3.
  class client {
   public:
    explicit client(const real_redis& server);
    ~client();
    client(const client&) = delete;
    client& operator=(const client&) = delete;

    /// Returns the answer as it was sent.
    std::string say(const std::vector<std::string>& words) {
      send(words);
      return next_answer();
    }
    void send(const std::vector<std::string>& words);
    std::string next_answer();

   private:
    int socket_;
    std::string received_;
  };

 private:
  std::string directory_;
  pid_t process_ = 0;
};

} // namespace troupe::test
