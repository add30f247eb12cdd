#include "server/admin/import/omissions.hpp"

#include "app/command_line.hpp"
#include "app/print.hpp"

#include <fmt/format.h>

namespace troupe::admin {

constexpr std::size_t max_omissions_shown = 100;

void omission_log::add(const omission& omitted) {
  if (!subjects_.insert(omitted.subject).second)
    return;
  losses_ += omitted.loses_data ? 1 : 0;
  if (subjects_.size() <= max_omissions_shown)
    announce(fmt::format("Warning: {} is skipped: {}", omitted.subject, omitted.reason));
  else if (subjects_.size() == max_omissions_shown + 1)
    announce("Warning: more is skipped, and only counted.");
}

bool omission_log::summarize() const {
  if (subjects_.size() > losses_)
    announce(
        fmt::format("Skipped {}, as Redis does.", app::pluralize(subjects_.size() - losses_, "empty key")));
  if (losses_ > 0)
    announce(fmt::format("The import is incomplete: it has skipped {} with data. See the warnings.",
                         app::pluralize(losses_, "item")));
  return losses_ == 0;
}

void announce(const std::string& line) {
  app::print("{}\n", line);
  std::fflush(stdout);
}

} // namespace troupe::admin
