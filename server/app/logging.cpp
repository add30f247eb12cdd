#include "server/app/logging.hpp"

#include "actors/json/writer.hpp"
#include "protocol/utf8.hpp"

#include <spdlog/logger.h>
#include <spdlog/sinks/stdout_sinks.h>

#include <algorithm>

namespace troupe::app {

namespace {

spdlog::level::level_enum to_spdlog(actors::log_level level) {
  constexpr spdlog::level::level_enum levels[] = {spdlog::level::err, spdlog::level::warn,
                                                  spdlog::level::info, spdlog::level::debug};
  return levels[static_cast<std::size_t>(level)];
}

std::string to_json_string(const std::string& text) {
  std::string quoted;
  json::json_writer(quoted).string(force_utf8(text));
  return quoted;
}

} // namespace

std::string force_utf8(std::string text) {
  if (!is_utf8(text))
    std::ranges::replace_if(
        text, [](unsigned char byte) { return byte > 0x7f; }, '?');
  return text;
}

std::function<void(actors::log_level, const std::string&)>
make_logger(actors::log_level threshold, log_format format, const std::string& node) {
  const auto logger =
      std::make_shared<spdlog::logger>("troupe", std::make_shared<spdlog::sinks::stderr_sink_mt>());
  logger->set_pattern(format == log_format::json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ","level":"%l",%v})"
                                                 : "%Y-%m-%dT%H:%M:%SZ %l: %v",
                      spdlog::pattern_time_type::utc);
  logger->set_level(to_spdlog(threshold));
  // The server must keep running when its terminal or log collector is gone.
  logger->set_error_handler([](const std::string&) {});
  if (format == log_format::json)
    return [logger, prefix = "\"node\":" + to_json_string(node) + ",\"message\":"](actors::log_level level,
                                                                                   const std::string& text) {
      logger->log(to_spdlog(level), spdlog::string_view_t(prefix + to_json_string(text)));
    };
  return [logger](actors::log_level level, const std::string& text) {
    logger->log(to_spdlog(level), spdlog::string_view_t(text));
  };
}

} // namespace troupe::app
