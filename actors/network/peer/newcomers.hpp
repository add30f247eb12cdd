#pragma once
// Connections that are agreeing on keys.

#include "actors/network/stream.hpp"

#include <cstdint>
#include <map>

namespace troupe::net {

/// Each port counts its own: whoever connects and says nothing takes up a descriptor, too.
class newcomers {
 public:
  /// Calls `then` when the keys are there, and not at all if that fails or takes too long.
  /// @param tls  outlives the stream
  void take_in(asio::ip::tcp::socket s, asio::ssl::context& tls,
               std::function<void(std::unique_ptr<stream>)> then);
  std::size_t size() const { return all_.size(); }
  /// For when there are too many: silent strangers must not keep others out. Precondition: size() > 0.
  void cut_off_oldest();

 private:
  std::map<std::uint64_t, std::weak_ptr<asio::ip::tcp::socket>> all_; ///< in the order in which they came
  std::uint64_t last_ = 0;
};

} // namespace troupe::net
