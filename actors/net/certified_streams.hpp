#pragma once
// The open streams of this process whose other end has shown a certificate. All functions are thread-safe.

#include "actors/net/authorities.hpp"
#include "actors/net/stream.hpp"

namespace troupe::net::certified_streams {

/// Call on the stream's thread.
/// @param tls  the context with which the stream was made
void add(stream& opened, const asio::ssl::context& tls, authority_set authorities);
/// Call before the stream is closed or destroyed. Ignores a stream that has not been added.
void remove(stream& closing);

/// Returns the common names at the other ends of the context's streams.
std::set<std::string> names(const asio::ssl::context& tls);
/// The same for the streams that rely on a CA that is not among `trusted`.
std::set<std::string> untrusted_names(const asio::ssl::context& tls, const authority_set& trusted);
/// Ends those streams, each on its own thread. Both ends see a connection that has been reset.
void reset_untrusted(const asio::ssl::context& tls, const authority_set& trusted);

} // namespace troupe::net::certified_streams
