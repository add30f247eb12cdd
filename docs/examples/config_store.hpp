#pragma once
// The state machine of a configuration store. config_actors.hpp has the actors around it, and docs/actors.md
// explains both.

#include <troupe/state_machine.hpp>

#include <functional>
#include <map>

namespace cfg {

struct put {
  std::string key, value;
  TROUPE_FIELDS("put", key, value);
};
struct get {
  std::string key;
  TROUPE_FIELDS("get", key);
};

/// Each put has the store's next revision. A key that has never been put has revision 0.
struct setting {
  std::string key, value;
  std::uint64_t revision = 0;
  TROUPE_FIELDS("setting", key, value, revision);
};

/// All settings at one revision.
struct listing {
  std::uint64_t revision = 0;
  std::map<std::string, setting> settings;
  TROUPE_FIELDS("listing", revision, settings);

  void add(const setting& change) {
    revision = change.revision;
    settings[change.key] = change;
  }
};

/// Follows the store of one node. Its functions run on the state machine's thread, and must not block.
struct store_observer {
  std::function<void(const setting&)> on_change;
  std::function<void(const listing&)> on_snapshot;
};

struct store {
  using commands = troupe::commands<put, get>;
  listing all;
  troupe::local<store_observer> observer;
  TROUPE_FIELDS("store", all, observer);

  setting apply(const put& cmd) {
    setting change{cmd.key, cmd.value, all.revision + 1};
    all.add(change);
    if (observer->on_change)
      observer->on_change(change);
    return change;
  }
  setting read(const get& cmd) const {
    return all.settings.contains(cmd.key) ? all.settings.at(cmd.key) : setting{cmd.key, ""};
  }
  void on_snapshot_loaded(troupe::log_index) const {
    if (observer->on_snapshot)
      observer->on_snapshot(all);
  }
};

} // namespace cfg
