#include "actors/clock_lag.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"

#include <atomic>
#include <memory>
#include <utility>

namespace troupe::actors {

namespace {

struct clock_lag_file {
  std::int64_t lag_ms = 0;
  TROUPE_FIELDS("clock-lag", lag_ms);
};

/// Where a write leaves whether it has succeeded.
using write_result = std::atomic<std::optional<bool>>;

/// @param use_directory  calls its argument with the directory
template <class UseDirectory>
host add_clock_lag(host services, const UseDirectory& use_directory, disk_job_runner run) {
  const auto attempt = [use_directory, log = services.log](const auto& access) {
    try {
      use_directory(access);
      return true;
    } catch (const disk::disk_error& error) {
      log(log_level::warning,
          std::string("a restart of the whole cluster may advance its time too far: ") + error.what());
      return false;
    }
  };
  attempt([&services](disk::file_system& files) {
    const auto stored = disk::read_metadata<clock_lag_file>(files).value_or(clock_lag_file{});
    services.clock_lag = std::chrono::milliseconds(stored.lag_ms);
  });
  services.store_clock_lag = [attempt, run = std::move(run), pending = std::shared_ptr<write_result>()](
                                 std::chrono::milliseconds lag) mutable {
    if (!pending) {
      pending = std::make_shared<write_result>();
      run([attempt, pending, file = clock_lag_file{lag.count()}] {
        *pending = attempt([&file](disk::file_system& files) { disk::write_metadata(files, file); });
      });
    }
    const auto result = pending->load();
    if (result.has_value())
      pending.reset();
    return result;
  };
  return services;
}

} // namespace

host with_clock_lag(host services, disk::file_system& files) {
  return add_clock_lag(
      std::move(services), [&files](const auto& access) { access(files); }, [](const auto& job) { job(); });
}

host with_clock_lag(host services, const std::string& directory, disk_job_runner run) {
  if (directory.empty())
    return services;
  const auto use_directory = [directory](const auto& access) {
    disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
    access(files);
  };
  return add_clock_lag(std::move(services), use_directory, std::move(run));
}

} // namespace troupe::actors
