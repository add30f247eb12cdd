#include "app/sim/processes/virtual_process.hpp"

#include "app/sim/processes/clusters.hpp"
#include "app/sim/processes/program_check.hpp"
#include "app/sim/system/stop_signal.hpp"

#include <csignal>
#include <cstddef>
#include <cstring>
#include <fmt/format.h>
#include <fstream>
#include <linux/futex.h>
#include <sstream>
#include <sys/mman.h>
#include <sys/personality.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <system_error>
#include <thread>

namespace troupe::sim {

namespace {

using preload::record_kind;
using preload::turn;

/// Every turn keeps a replica busy for this long, so that time passes whatever it does.
constexpr duration turn_cost = std::chrono::microseconds(10);
/// How often the simulator looks at a thread that keeps the turn, in real time.
constexpr duration watch_interval = std::chrono::milliseconds(20);
constexpr duration exit_watch_interval = std::chrono::microseconds(200);
/// A thread that is found asleep so often without having passed the turn is in a call that we missed. On a
/// loaded machine, it would be found runnable instead.
constexpr int max_times_asleep = 100;
/// A wrapper script may compile the replica first, and a slow file system may hold up its imports.
constexpr int start_up_allowance = 10;
constexpr std::size_t max_output_per_stretch = 16 << 20;

constexpr std::array runtime_settings{
    // The idle threads of numerical libraries, such as NumPy's, spin on the processor's own clock.
    "OPENBLAS_NUM_THREADS=1", "OMP_NUM_THREADS=1", "MKL_NUM_THREADS=1",
    // Go runs one goroutine at a time, and collects garbage so late that a print rarely moves a collection.
    "GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1", "GOGC=off", "GOMEMLIMIT=256MiB"};

struct task_status {
  char state = 'X'; ///< as in `ps`; X if there is no such task
  duration cpu_time{0};
  long threads = 0;
};

task_status status_of(pid_t process, pid_t thread) {
  std::ifstream file(fmt::format("/proc/{}/task/{}/stat", process, thread));
  std::string line;
  if (!std::getline(file, line, '\0'))
    return {};
  // The fields are described in proc(5). The second one is a name, which can contain anything.
  std::istringstream fields(line.substr(line.rfind(')') + 1));
  task_status status;
  fields >> status.state;
  std::array<long long, 21> numbers{};
  for (std::size_t field = 4; field < numbers.size(); ++field)
    fields >> numbers[field];
  status.cpu_time = duration(std::chrono::seconds(numbers[14] + numbers[15])) / sysconf(_SC_CLK_TCK);
  status.threads = static_cast<long>(numbers[20]);
  return status;
}

bool has_ended(pid_t process) {
  const auto status = status_of(process, process);
  return status.state == 'X' || (status.state == 'Z' && status.threads <= 1);
}

file_descriptor make_memory_file(const char* name) {
  file_descriptor file(memfd_create(name, MFD_CLOEXEC));
  if (!file.is_open())
    throw std::system_error(errno, std::generic_category(), "memfd_create");
  return file;
}

/// Needs no directory, which could have a space in its name or forbid execution. The length is fixed, because
/// the size of the environment shifts the replica's addresses.
std::string path_for_children(const file_descriptor& file) {
  return fmt::format("/proc/{:/>8}/fd/{:/>8}", getpid(), file.get());
}

const file_descriptor& library_file() {
  static const auto file = [] {
    const auto library = preload_library();
    if (library.empty())
      throw needs_real_time("virtual time needs an x86-64 or AArch64 processor");
    if (std::error_code error; std::filesystem::read_symlink("/proc/self", error) != std::to_string(getpid()))
      throw needs_real_time("virtual time needs /proc");
    auto memory = make_memory_file("troupe-preload");
    if (write(memory.get(), library.data(), library.size()) != std::ssize(library))
      throw std::system_error(errno, std::generic_category(), "the library for virtual time");
    return memory;
  }();
  return file;
}

preload::file_identity identity_of(int fd) {
  struct stat status {};
  return fstat(fd, &status) == 0 ? preload::file_identity{status.st_dev, status.st_ino}
                                 : preload::file_identity{};
}

template <std::size_t Size>
void store(std::array<char, Size>& field, const std::string& text) {
  if (text.size() >= Size)
    throw needs_real_time(fmt::format("the path {} is too long", text));
  text.copy(field.data(), text.size());
}

/// The members that only the simulator sets. They come first, so a buffer that overflows hits them first.
std::string_view settings_in(const preload::shared_state& state) {
  return {reinterpret_cast<const char*>(&state), offsetof(preload::shared_state, holder)};
}

void prepare_child() {
  keep_descendants_in_group();
  // Docker's default profile forbids this. Then a replica that depends on addresses does not replay.
  personality(ADDR_NO_RANDOMIZE);
  // A search can crash a replica many times. A limit of 0 would not stop the system's crash reporter.
  const rlimit no_core_dump{1, 1};
  setrlimit(RLIMIT_CORE, &no_core_dump);
}

} // namespace

void virtual_process::unmap::operator()(preload::shared_state* state) const { munmap(state, sizeof *state); }

virtual_process::virtual_process(const launch& setup, random_source& rng)
    : config_(setup.config), memory_(make_memory_file("troupe-replica-state")), busy_until_(setup.start) {
  void* address = ftruncate(memory_.get(), sizeof *state_) != 0
                      ? MAP_FAILED
                      : mmap(nullptr, sizeof *state_, PROT_READ | PROT_WRITE, MAP_SHARED, memory_.get(), 0);
  if (address == MAP_FAILED)
    throw std::system_error(errno, std::generic_category(), "shared memory");
  state_.reset(static_cast<preload::shared_state*>(address));
  state_->socket_type = setup.inbox.socket_type();
  state_->address = setup.inbox.address();
  store(state_->replica_name, to_string(setup.id));
  store(state_->overlay_path, setup.overlay.string());
  store(state_->library_path, path_for_children(library_file()));
  state_->unix_epoch_offset = setup.unix_epoch_offset.count();
  state_->entropy = {rng.below(UINT64_MAX)};
  state_->schedule = {rng.below(UINT64_MAX)};
  state_->last_virtual_id = preload::first_virtual_id + static_cast<pid_t>(rng.below(1'000'000'000));
  state_->is_loading = true;
  spawn(setup);
  settings_ = settings_in(*state_);
}

void virtual_process::spawn(const launch& setup) {
  auto environment = config_.environment(setup.id);
  // The user's libraries come first, so that they wrap ours as they would wrap the C library.
  const auto* inherited = std::getenv("LD_PRELOAD");
  environment.push_back(fmt::format("LD_PRELOAD={}{}{}", inherited ? inherited : "", inherited ? ":" : "",
                                    state_->library_path.data()));
  environment.push_back(fmt::format("{}={}", preload::state_variable, path_for_children(memory_)));
  // Otherwise Python holds its output back, and loses it when it is killed. On real time, this would add
  // latency.
  if (config_.transport != process_transport::standard_io)
    environment.emplace_back("PYTHONUNBUFFERED=1");
  environment.insert(environment.end(), runtime_settings.begin(), runtime_settings.end());
  auto command = setup.command;
  const auto kind = classify_program(command.front());
  if (kind == preload::program_kind::static_helper)
    refuse_static_program(command.front());
  if (kind != preload::program_kind::ordinary) // the library must start it
    command.insert(command.begin(), {"/bin/sh", "-c", R"(exec "$0" "$@")"});
  child_.emplace(command, config_.guard, environment,
                 child_options{.input = setup.inbox.child_input(), .prepare = prepare_child});
  state_->standard_input = identity_of(setup.inbox.child_input());
  state_->standard_output = identity_of(child_->pipes()[0]);
  state_->standard_error = identity_of(child_->pipes()[1]);
  state_->slots[0].process = state_->slots[0].thread = {child_->id(), state_->last_virtual_id};
  state_->used_slots = 1;
}

instant virtual_process::next_due() const {
  auto next = preload::forever;
  for (const auto& thread : state_->threads())
    if (thread.process.real != 0)
      next = std::min(next, thread.wake_at);
  return std::max(instant{duration(next)}, busy_until_);
}

void virtual_process::notify_input() {
  state_->wake_io_waiters();
  has_input_ = true;
}

void virtual_process::terminate() {
  is_terminating_ = true;
  // A program that is still loading would get the signal at an unknown point.
  child_->signal(state_->is_loading ? SIGKILL : SIGTERM);
  state_->wake_all();
}

virtual_process::outcome virtual_process::run_turn(instant now, const record_sink& sink) {
  state_->turn_start = state_->now = now.since_start.count();
  state_->switches = 0;
  state_->sends = 0;
  if (std::exchange(has_input_, false))
    state_->note_progress();
  stretch_ = {};
  for (bool can_run = state_->choose_thread(); can_run;) {
    state_->holder = turn::replica;
    auto& thread = state_->current_thread();
    thread.has_turn = 1;
    syscall(SYS_futex, &thread.has_turn, FUTEX_WAKE, 1);
    const auto failure = await_turn();
    if (failure) // the outbox must not change while it is read
      child_->signal(SIGKILL);
    read_outbox(sink);
    if (failure || stretch_.output_bytes > max_output_per_stretch)
      return failure.value_or(outcome::prints_forever);
    if (state_->holder == turn::await_exit)
      remove_process(state_->exiting_process);
    can_run = state_->holder == turn::read_outbox || state_->choose_thread();
  }
  busy_until_ = now + turn_cost + duration(state_->sends * preload::send_cost);
  const auto is_alive = [](const auto& thread) { return thread.process.real != 0; };
  return std::ranges::any_of(state_->threads(), is_alive) ? outcome::waiting : outcome::ended;
}

/// Watches the running thread until the simulator gets the turn back. Returns an outcome if it never will.
std::optional<virtual_process::outcome> virtual_process::await_turn() {
  for (auto interval = is_terminating_ ? exit_watch_interval : watch_interval;;
       interval = std::min(2 * interval, watch_interval)) {
    const timespec timeout{0, interval.count()};
    syscall(SYS_futex, &state_->holder, FUTEX_WAIT, turn::replica, &timeout);
    if (settings_in(*state_) != settings_)
      throw needs_real_time("it overwrites the memory that it shares with the simulator");
    if (state_->holder != turn::replica)
      return std::nullopt;
    if (stop_requested(config_.stop_fd))
      return outcome::interrupted;
    const auto switches = state_->switches.load();
    const auto& slot = state_->current_thread();
    const pid_t process = slot.process.real;
    const pid_t thread = slot.thread.real;
    const auto status = status_of(process, thread);
    const bool is_dead = process != 0 && has_ended(process);
    if (state_->holder != turn::replica || state_->switches != switches || (status.state == 'X' && !is_dead))
      continue;
    if (is_dead) {
      require_library_loaded();
      state_->exiting_process = process;
      state_->holder = turn::await_exit;
      return std::nullopt;
    }
    auto& stretch = current_stretch();
    // The first message is still in the outbox if the replica has never waited.
    const int allowance = has_started_ || state_->sends > 0 ? 1 : start_up_allowance;
    const bool is_asleep =
        status.state == 'T' || (status.state == 'S' && (state_->is_running || state_->is_loading));
    if (is_asleep && ++stretch.times_asleep > max_times_asleep * allowance) {
      require_library_loaded();
      throw needs_real_time("it blocks in a system call that virtual time does not cover");
    }
    if (std::exchange(stretch.thread, thread) != thread)
      stretch.first_cpu_time = status.cpu_time;
    if (status.cpu_time - stretch.first_cpu_time > config_.max_computation * allowance)
      return classify_endless_computation();
  }
}

virtual_process::busy_stretch& virtual_process::current_stretch() {
  if (const auto id = state_->progress + state_->switches; id != stretch_.id)
    stretch_ = {.id = id};
  return stretch_;
}

void virtual_process::require_library_loaded() const {
  if (state_->is_loading && !is_terminating_)
    throw needs_real_time("it starts a program that does not load the library that provides virtual time");
}

/// Makes the Go program print its stacks and exit. Returns " in FUNCTION (FILE:LINE)" for the running
/// goroutine, or nothing.
std::string virtual_process::locate_goroutine() {
  state_->is_released = true;
  syscall(SYS_tgkill, state_->go_process, state_->current_thread().thread.real, SIGQUIT);
  std::vector<std::string> lines;
  for (int i = 0; i < max_times_asleep && !has_ended(state_->go_process); ++i)
    std::this_thread::sleep_for(watch_interval);
  child_->read_output([&](output_stream, const std::string& line) { lines.push_back(line); });
  // Each frame has two lines: "main.run(0x1)" and "/path/main.go:12 +0x2a".
  const auto heading =
      std::ranges::find_if(lines, [](const auto& line) { return line.find(" [running") != line.npos; });
  for (auto frame = heading; lines.end() - frame > 2 && frame[2].find(".go:") != std::string::npos;
       frame += 2) {
    const auto& function = frame[1];
    const auto place = frame[2].substr(frame[2].rfind('/') + 1);
    if (!function.starts_with("runtime.") && !function.starts_with("sync") &&
        !function.starts_with("internal/"))
      return fmt::format(" in {} ({})", function.substr(0, function.rfind('(')),
                         place.substr(0, place.find(' ')));
  }
  return {};
}

/// On real time, another thread or a signal could end the loop.
virtual_process::outcome virtual_process::classify_endless_computation() {
  require_library_loaded();
  const auto process = state_->current_thread().process.real;
  if (process == state_->go_process)
    throw needs_real_time(fmt::format(
        "a goroutine loops{} without waiting or reading the clock, and virtual time cannot interrupt it",
        locate_goroutine()));
  const auto is_sibling = [&](const auto& thread) { return thread.process.real == process; };
  if (std::ranges::count_if(state_->threads(), is_sibling) > 1 || state_->has_signal_timer)
    throw needs_real_time("one of its threads loops without waiting or reading the clock, and virtual time "
                          "cannot interrupt it");
  return outcome::computes_forever;
}

void virtual_process::read_outbox(const record_sink& sink) {
  const auto size = std::min<std::size_t>(std::exchange(state_->outbox_size, 0), state_->outbox.size());
  current_stretch().output_bytes += size;
  preload::record_header header{};
  for (std::string_view rest(state_->outbox.data(), size); rest.size() >= sizeof header;) {
    std::memcpy(&header, rest.data(), sizeof header);
    const auto bytes = rest.substr(sizeof header, header.size);
    rest.remove_prefix(sizeof header + bytes.size());
    has_started_ =
        has_started_ || header.kind == record_kind::message || header.kind == record_kind::connected;
    if (header.kind == record_kind::unsupported)
      throw needs_real_time(std::string(bytes));
    if (header.kind == record_kind::no_helper)
      refuse_static_program(bytes);
    if (header.kind == record_kind::executes)
      state_->program = classify_program(bytes);
    else
      sink(header, bytes);
  }
}

/// No thread may run until the kernel has closed the descriptors of the process and signalled its parent.
void virtual_process::remove_process(pid_t process) {
  while (!has_ended(process) && !stop_requested(config_.stop_fd))
    std::this_thread::sleep_for(exit_watch_interval);
  // Sending a signal waits for the kernel's lock under which a process becomes a zombie and tells its parent.
  child_->signal(0);
  for (auto& thread : state_->threads())
    if (thread.process.real == process)
      state_->exited[state_->exits % state_->exited.size()] = std::exchange(thread.process, {});
  ++state_->exits;
  state_->wake_all();
}

} // namespace troupe::sim
