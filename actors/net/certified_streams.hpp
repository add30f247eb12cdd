#pragma once
// The open streams of this process whose other end has shown a certificate. All functions are thread-safe.

#include "actors/net/authorities.hpp"
#include "actors/net/stream.hpp"

namespace troupe::net::certified_streams {

/// Keeps the holders of one port's certificates off another port. The files of a context cannot ensure that,
/// because the other end supplies the intermediate CAs.
class exclusion {
 public:
  exclusion() = default;
  ~exclusion();
  exclusion(const exclusion&) = delete;
  exclusion& operator=(const exclusion&) = delete;

  /// Rules out the context's streams, open or future, that have one of these keys in their chain. That lasts
  /// until the next call or the end of this object, also if the context is replaced.
  void set(const asio::ssl::context& tls, authority_set keys);
};

/// Call on the stream's thread. Returns false, and adds nothing, if an `exclusion` rules the stream out.
/// @param tls  the context with which the stream was made
[[nodiscard]] bool add(stream& opened, const asio::ssl::context& tls, chain_keys chain);
/// Call before the stream is closed or destroyed. Ignores a stream that has not been added.
void remove(stream& closing);

/// Returns the common names at the other ends of the context's streams.
std::set<std::string> names(const asio::ssl::context& tls);
/// The same for the streams that rely on a CA that is not among `trusted`.
std::set<std::string> untrusted_names(const asio::ssl::context& tls, const authority_set& trusted);
/// Ends those streams, each on its own thread. Both ends see a connection that has been reset.
void reset_untrusted(const asio::ssl::context& tls, const authority_set& trusted);
/// Whether one of the context's streams has one of these keys in its chain.
bool uses_any(const asio::ssl::context& tls, const authority_set& keys);

} // namespace troupe::net::certified_streams
