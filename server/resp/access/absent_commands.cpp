#include "server/resp/access/absent_commands.hpp"

#include "server/store/text/ascii.hpp"

namespace troupe::resp {

namespace absent_names {
namespace {

constexpr std::string_view commands =
    "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext "
    "arop arring arscan arseek arset client|import-source cluster|cancelslotmigrations "
    "cluster|count-failure-reports cluster|flushslot cluster|getslotmigrations cluster|links "
    "cluster|migrateslots cluster|migration cluster|saveconfig cluster|slot-stats cluster|syncslots "
    "clusterscan commandlog commandlog|get commandlog|help commandlog|len commandlog|reset delex digest "
    "hotkeys hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop increx lolwut migrate "
    "module|load module|loadex module|unload pfdebug pfselftest script|debug sentinel|config sentinel|debug "
    "sentinel|flushconfig sentinel|info-cache sentinel|is-master-down-by-addr "
    "sentinel|is-primary-down-by-addr sentinel|monitor sentinel|pending-scripts sentinel|remove "
    "sentinel|reset sentinel|set sentinel|simulate-failure sflush stralgo trimslots vadd vcard vdim vemb "
    "vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim xackdel xcfgset xdelex "
    "xidmprecord xnack";

/// Of the modules that come with Redis 8, as in `json.set`.
constexpr std::string_view module_prefixes = "_ft bf cf cms ft json search tdigest timeseries topk ts";

constexpr std::string_view categories = "@array @bloom @cms @cuckoo @json @search @tdigest @timeseries @topk";

bool is_listed(std::string_view list, std::string_view name) {
  while (!list.empty())
    if (store::take_until(list, ' ') == name)
      return true;
  return false;
}

} // namespace
} // namespace absent_names

bool is_absent_command(std::string_view name) {
  using namespace absent_names;
  const auto dot = name.find('.');
  return dot == name.npos ? is_listed(commands, name) : is_listed(module_prefixes, name.substr(0, dot));
}

bool is_absent_category(std::string_view name) {
  return absent_names::is_listed(absent_names::categories, name);
}

} // namespace troupe::resp
