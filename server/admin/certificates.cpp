#include "actors/disk/durable_paths.hpp"
#include "actors/net/pem_file.hpp"
#include "actors/net/tls_files.hpp"
#include "app/print.hpp"
#include "protocol/cluster/bootstrapper.hpp"
#include "server/admin/subcommands.hpp"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <filesystem>
#include <memory>
#include <vector>

namespace troupe::admin {

namespace {

template <auto Free>
struct openssl_deleter {
  template <class T>
  void operator()(T* pointer) const {
    Free(pointer);
  }
};
using key_ptr = std::unique_ptr<EVP_PKEY, openssl_deleter<EVP_PKEY_free>>;
using certificate_ptr = std::unique_ptr<X509, openssl_deleter<X509_free>>;
using bio_ptr = std::unique_ptr<BIO, openssl_deleter<BIO_free>>;

template <class T>
T require(T result, std::string_view action) {
  if (result)
    return result;
  const char* const reason = ERR_reason_error_string(ERR_get_error());
  throw app::usage_error(fmt::format("cannot {}: {}", action, reason != nullptr ? reason : "unknown error"));
}

bio_ptr open(const std::string& path) {
  if (::access(path.c_str(), R_OK) != 0)
    throw app::usage_error(fmt::format("cannot open {}: {}", path, std::strerror(errno)));
  const auto text = net::read_pem_file<app::usage_error>(path);
  bio_ptr file(BIO_new(BIO_s_mem()));
  require(file && BIO_write(file.get(), text.data(), static_cast<int>(text.size())) >= 0, "read " + path);
  BIO_set_mem_eof_return(file.get(), 0);
  return file;
}

struct certified_key {
  certificate_ptr certificate;
  key_ptr key;
};

void add_extension(X509* certificate, X509* issuer, int nid, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const std::unique_ptr<X509_EXTENSION, openssl_deleter<X509_EXTENSION_free>> extension(
      require(X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str()), "create a certificate extension"));
  X509_add_ext(certificate, extension.get(), -1);
}

void set_common_name(X509* certificate, const std::string& name) {
  const std::unique_ptr<X509_NAME, openssl_deleter<X509_NAME_free>> subject(X509_NAME_new());
  const auto* const text = reinterpret_cast<const unsigned char*>(name.c_str());
  require(subject && X509_NAME_add_entry_by_txt(subject.get(), "CN", MBSTRING_UTF8, text, -1, -1, 0) == 1 &&
              X509_set_subject_name(certificate, subject.get()) == 1,
          "issue a certificate for " + name);
}

std::string subject_alt_name(const std::string& name) {
  const std::unique_ptr<ASN1_OCTET_STRING, openssl_deleter<ASN1_OCTET_STRING_free>> address(
      a2i_IPADDRESS(name.c_str()));
  return (address ? "IP:" : "DNS:") + name;
}

/// @param issuer  null for a self-signed CA
certified_key issue_certificate(const std::string& name, const certified_key* issuer) {
  constexpr long ten_years = 10L * 365 * 24 * 3600;
  constexpr long one_hour = 3600; // backdated to tolerate clock skew
  certified_key issued{certificate_ptr(X509_new()), key_ptr(require(EVP_EC_gen("P-256"), "generate a key"))};
  auto* const certificate = issued.certificate.get();
  std::uint64_t serial = 0;
  RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof serial);
  X509_set_version(certificate, 2);
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), serial >> 1U);
  X509_gmtime_adj(X509_getm_notBefore(certificate), -one_hour);
  X509_gmtime_adj(X509_getm_notAfter(certificate), ten_years);
  X509_set_pubkey(certificate, issued.key.get());
  set_common_name(certificate, name);
  auto* const signer = issuer == nullptr ? certificate : issuer->certificate.get();
  X509_set_issuer_name(certificate, X509_get_subject_name(signer));
  add_extension(certificate, signer, NID_basic_constraints,
                issuer == nullptr ? "critical,CA:TRUE" : "critical,CA:FALSE");
  // Clients that verify strictly, such as those of Python 3.13, require the key identifiers and the CA's
  // usage.
  add_extension(certificate, signer, NID_subject_key_identifier, "hash");
  if (issuer == nullptr) {
    add_extension(certificate, signer, NID_key_usage, "critical,keyCertSign,cRLSign");
  } else {
    add_extension(certificate, signer, NID_authority_key_identifier, "keyid,issuer");
    add_extension(certificate, signer, NID_subject_alt_name, subject_alt_name(name));
  }
  require(X509_sign(certificate, issuer == nullptr ? issued.key.get() : issuer->key.get(), EVP_sha256()),
          "sign a certificate");
  return issued;
}

void save_pem(const std::string& path, const std::function<int(BIO*)>& encode) {
  const bio_ptr buffer(BIO_new(BIO_s_mem()));
  require(buffer && encode(buffer.get()) == 1, "encode " + path);
  std::string pem(BIO_ctrl_pending(buffer.get()), '\0');
  BIO_read(buffer.get(), pem.data(), static_cast<int>(pem.size()));
  disk::write_private_file(path, pem);
}

void write(const certified_key& pair, const net::tls_files& to) {
  save_pem(to.certificate, [&](BIO* out) { return PEM_write_bio_X509(out, pair.certificate.get()); });
  save_pem(to.key, [&](BIO* out) {
    return PEM_write_bio_PrivateKey(out, pair.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  });
}

certified_key read(const net::tls_files& from) {
  return {certificate_ptr(require(PEM_read_bio_X509(open(from.certificate).get(), nullptr, nullptr, nullptr),
                                  "read a certificate in PEM format from " + from.certificate)),
          key_ptr(require(PEM_read_bio_PrivateKey(open(from.key).get(), nullptr, nullptr, nullptr),
                          "read a private key in PEM format from " + from.key))};
}

struct certificates_arguments {
  std::string directory;
  std::vector<std::string> names;
};

/// During a rotation one file holds two CAs, and OpenSSL looks an issuer up by its name.
std::string unique_ca_name() {
  std::uint64_t id = 0;
  RAND_bytes(reinterpret_cast<unsigned char*>(&id), sizeof id);
  return fmt::format("Troupe CA {:016x}", id);
}

/// Renewal replaces a certificate and its key. This program could not make those of another CA again.
void refuse_foreign_certificate(const std::string& path, const certified_key& ca) {
  if (!std::filesystem::exists(path))
    return;
  const certificate_ptr existing(PEM_read_bio_X509(open(path).get(), nullptr, nullptr, nullptr));
  const bool is_foreign = existing && X509_verify(existing.get(), ca.key.get()) != 1;
  ERR_clear_error();
  if (is_foreign)
    throw app::usage_error(fmt::format(
        "{} is from another CA, and is not replaced: move it and its key away, or use another directory",
        path));
}

int make_certificates(const certificates_arguments& arguments) {
  disk::create_private_directories(arguments.directory);
  const auto files = net::certificate_files(arguments.directory, "ca");
  // Never replace an existing ca.pem, even if ca.key is missing: the key may be stored elsewhere.
  const bool is_new = !std::filesystem::exists(files.key) && !std::filesystem::exists(files.certificate);
  const auto ca = is_new ? issue_certificate(unique_ca_name(), nullptr) : read(files);
  for (const auto& name : arguments.names) {
    if (name == "ca" || name.find_first_of("/,") != name.npos || !cluster::is_valid_member_name(name))
      throw app::usage_error(fmt::format(
          "invalid node name: {}. A name is not ca, and is ASCII without spaces, slashes and commas", name));
    refuse_foreign_certificate(net::certificate_files(arguments.directory, name).certificate, ca);
  }
  if (is_new)
    write(ca, files);
  for (const auto& name : arguments.names)
    write(issue_certificate(name, &ca), net::certificate_files(arguments.directory, name));
  app::print(
      "Give each machine {0}/ca.pem and only its own NAME.pem and NAME.key. Keep {0}/ca.key private.\n"
      "Use this directory either for peers (--peer-certs) or for clients (--tls-cert, --tls-key, --tls-ca), "
      "but never for both: any certificate of the peers' CA can join the cluster.\n",
      arguments.directory);
  return 0;
}

} // namespace

void add_certificates_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<certificates_arguments>();
  auto* command = app::add_subcommand(app, "certificates", "Generates a CA and peer certificates");
  command->add_option("DIR", arguments->directory, "output directory; an existing CA in it is reused")
      ->required();
  command->add_option("NAME", arguments->names, "node names, as in --name")->required();
  command->footer(
      "Writes ca.pem and ca.key, and NAME.pem and NAME.key for each server. Keep ca.key secret: "
      "it can sign further certificates. All shards of a cluster need the same CA: use the same DIR.");
  command->callback([arguments, &status] { status = make_certificates(*arguments); });
}

} // namespace troupe::admin
