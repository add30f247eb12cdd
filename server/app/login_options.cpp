#include "server/app/login_options.hpp"

#include "server/app/tls.hpp"

#include <fmt/format.h>

namespace troupe::app {

bool location_arguments::is_path() const {
  return name.find(':') == name.npos || name.find('/') != name.npos || std::filesystem::exists(name);
}

migration::endpoint location_arguments::server() const {
  auto context = outbound_tls(tls);
  return {name, user, read_password(password_file),
          context ? std::make_shared<asio::ssl::context>(std::move(*context)) : nullptr};
}

void add_login_options(CLI::App& app, location_arguments& server, const std::string& prefix,
                       const std::string& label) {
  app.add_option("--" + prefix + "password-file", server.password_file,
                 fmt::format("a file whose first line is the password of {}", label));
  app.add_option("--" + prefix + "user", server.user, "ACL user name (default: default)");
  auto* ca = app.add_option("--" + prefix + "tls-ca", server.tls.ca,
                            fmt::format("connect to {} over TLS and trust this CA (PEM)", label));
  auto* certificate =
      app.add_option("--" + prefix + "tls-cert", server.tls.certificate, "client certificate (PEM)");
  auto* key = app.add_option("--" + prefix + "tls-key", server.tls.key, "private key (PEM)");
  certificate->needs(key)->needs(ca);
  key->needs(certificate);
}

} // namespace troupe::app
