#include "app/server/logging.hpp"

#include <spdlog/logger.h>
#include <spdlog/sinks/stdout_sinks.h>

namespace troupe::app {

namespace {

spdlog::level::level_enum to_spdlog(actors::log_level level) {
  constexpr spdlog::level::level_enum levels[] = {spdlog::level::err, spdlog::level::warn,
                                                  spdlog::level::info, spdlog::level::debug};
  return levels[static_cast<std::size_t>(level)];
}

} // namespace

std::function<void(actors::log_level, const std::string&)> make_logger(actors::log_level threshold) {
  const auto logger =
      std::make_shared<spdlog::logger>("troupe", std::make_shared<spdlog::sinks::stderr_sink_mt>());
  logger->set_pattern("%Y-%m-%dT%H:%M:%SZ %l: %v", spdlog::pattern_time_type::utc);
  logger->set_level(to_spdlog(threshold));
  // The server must keep running when its terminal or log collector is gone.
  logger->set_error_handler([](const std::string&) {});
  return [logger](actors::log_level level, const std::string& text) {
    logger->log(to_spdlog(level), spdlog::string_view_t(text));
  };
}

} // namespace troupe::app
