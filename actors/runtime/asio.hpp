#pragma once
// Includes Boost.Asio. Boost.Asio throws boost::system::system_error, which does not derive from
// std::system_error.

namespace boost::asio {}

namespace troupe {
namespace asio = boost::asio;
} // namespace troupe
