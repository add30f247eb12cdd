#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <string>

namespace troupe::net {

/// Admits one log line per topic and minute. Unauthenticated peers choose the topics, so those are limited.
class log_limiter {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  bool admit(const std::string& topic, time_point now) {
    constexpr std::size_t max_topics = 32;
    std::erase_if(muted_until_, [now](const auto& muted) { return muted.second <= now; });
    return muted_until_.size() < max_topics &&
           muted_until_.try_emplace(topic, now + std::chrono::minutes(1)).second;
  }

 private:
  std::map<std::string, time_point> muted_until_; ///< by topic
};

} // namespace troupe::net
