#pragma once
// The alias `asio` for Boost.Asio, which throws boost::system::system_error. That does not derive from
// std::system_error.

namespace boost::asio {}

namespace troupe {
namespace asio = boost::asio;
} // namespace troupe
