#include "server/admin/login_options.hpp"

#include "server/common/passwords.hpp"
#include "server/common/tls.hpp"

#include <fmt/format.h>

namespace troupe::admin {

namespace {

bool is_url(const std::string& name) { return name.find("://") != name.npos; }

} // namespace

bool location_arguments::is_path() const {
  if (is_url(name))
    return false;
  return name.find(':') == name.npos || name.find('/') != name.npos || std::filesystem::exists(name);
}

endpoint location_arguments::server() const {
  if (is_url(name)) // It is not shown, because it may contain a password.
    throw app::usage_error(
        fmt::format("expected HOST:PORT instead of a URL. A password belongs in {}", password_variable));
  auto context = common::outbound_tls(tls);
  return {name, user, common::find_password(password_file, password_variable),
          context ? std::make_shared<asio::ssl::context>(std::move(*context)) : nullptr, is_one_shard};
}

std::string local_node_address() {
  const auto port =
      common::environment_value("TROUPE_PORT"); // a service link, such as tcp://..., does not count
  const bool is_number = !port.empty() && port.find_first_not_of("0123456789") == port.npos;
  return "127.0.0.1:" + (is_number ? port : "6379");
}

void add_login_options(CLI::App& app, location_arguments& server, const std::string& prefix,
                       const std::string& label) {
  server.password_variable = prefix.empty() ? "TROUPE_PASSWORD" : "TROUPE_FROM_PASSWORD";
  app.add_option("--" + prefix + "password-file", server.password_file,
                 fmt::format("a file whose first line is the password of {0} (default: the file in {1}_FILE, "
                             "or the password in {1})",
                             label, server.password_variable))
      ->type_name("FILE");
  app.add_option("--" + prefix + "user", server.user,
                 fmt::format("the ACL user at {} (default: the user named default)", label))
      ->type_name("NAME");
  auto* ca = app.add_option("--" + prefix + "tls-ca", server.tls.ca,
                            fmt::format("connect to {} over TLS and trust this CA (PEM)", label))
                 ->type_name("FILE");
  auto* certificate =
      app.add_option("--" + prefix + "tls-cert", server.tls.certificate, "client certificate (PEM)")
          ->type_name("FILE");
  auto* key =
      app.add_option("--" + prefix + "tls-key", server.tls.key, "private key of the client certificate (PEM)")
          ->type_name("FILE");
  certificate->needs(key)->needs(ca);
  key->needs(certificate);
}

void add_one_shard_option(CLI::App& app, location_arguments& server, const std::string& description) {
  app.add_flag("--one-shard", server.is_one_shard, description);
}

} // namespace troupe::admin
