// Declaration: a service of this host as its administrator or a package declares it:
//
//   services:
//     - name: db
//       port: 5432
//     - {name: web, port: 80, check: {http: /healthz, interval: 5s}}
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/env/whole_file.h"
#include "proxy/host/declarations/check_options.h"
#include "proxy/host/declarations/fields.h"
#include "proxy/host/declarations/template_declaration.h"

namespace gatehouse::agent {

struct Declaration {
  std::string name;      // labels in lower case: "db", "db.eu"
  std::string instance;  // one label: which of those that have the name
  std::string address;   // IP address or host name; "": this host's
  uint16_t port = 0;     // 0: none
  uint32_t priority = 10;
  uint32_t weight = 100;
  uint32_t ttl_s = 5;
  std::string text;
  std::vector<std::string> tags;
  std::vector<CheckOptions> checks = {CheckOptions()};  // never empty; all must pass
  std::string owner;  // the host's full name, if `instance` is a shortened form of it
  std::map<std::string, std::string> meta;
  uint64_t remove_after_ms = 0;  // of failing; 0: never. Only for services added at run time
  uint32_t keep_s = 0;           // keep-if-lost

  // Unique on a host: "web1.db".
  std::string id() const { return instance + '.' + name; }

  friend bool operator==(const Declaration&, const Declaration&) = default;
};

// What one file declares. An entry with a mistake is left out, and the others hold.
struct DeclaredFile {
  struct Entry {
    Declaration service;
    std::string place;  // "<file>:<line>"
  };
  struct Template {
    TemplateDeclaration file;
    std::string place;
  };
  std::vector<Entry> entries;
  std::vector<Template> templates;
  std::vector<std::string> mistakes;  // each begins with its place
  // It has no list, and ends like the output of a command that failed: with only comments, or with
  // "services:" or "templates:" alone.
  bool looks_truncated = false;
};

// Entries without an instance have that of `host_name`. The file may have other keys if it is the
// proxy's own (`has_options`). InvalidArgument if it is blank or cannot be read as a whole.
// Commands and templates are mistakes unless only root can write to the file, or this is a dry run.
Result<DeclaredFile> read_declarations(const std::string& path, const std::string& host_name,
                                       bool has_options, bool dry_run = false);
// The same for contents that have been read. A `saved` copy may have fields of earlier releases.
Result<DeclaredFile> parse_declarations(const std::string& path, const env::WholeFile& contents,
                                        const std::string& host_name, bool has_options,
                                        bool dry_run, bool saved = false);

// One entry by itself, which may not have a command. `source` is what messages call the text.
// A `saved` text was accepted once, and is read as it was then: without its invalid fields and
// further documents, and with tabs for indentation.
Result<Declaration> parse_declaration(const std::string& source, const std::string& text,
                                      const std::string& host_name, bool saved = false);

// For stored YAML that does not parse: releases up to 0.6.0 accepted, and stored, text in Latin-1 or
// with tabs for indentation. A tab advances to the next multiple of eight columns.
std::string migrate_saved_declarations(const std::string& stored);

}  // namespace gatehouse::agent
