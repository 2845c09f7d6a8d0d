// From a Mustache template, keys and services to the text of a file. docs/templates.md lists the
// names that a template may use.
//
// Any thread.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/base/result.h"
#include "proxy/local_services/template_declaration.h"

namespace gatehouse::templates {

using local_services::TemplateDeclaration;

struct Input {
  using Values = std::map<std::string, std::string>;  // by what follows a prefix in the key

  Values keys;
  std::map<std::string, Values> services;  // by name: the records of its instances
  Status error;  // why these are not being updated; only a refusal, not an outage
};

// InvalidArgument for a template that does not parse or uses an unknown name, and for a value with
// control characters between two braces. No record makes it fail: an unfit one is left out.
// `missing` gets the names of keys that are used, do not exist, and are tested by no section.
Result<std::string> render(const std::string& source, const Input& input,
                           std::set<std::string>* missing = nullptr);

// Reads the template's file and renders it. Errors name the file.
Result<std::string> render_source(const TemplateDeclaration& declared, const Input& input,
                                  std::set<std::string>* missing = nullptr);

// What is wrong with the template, as far as that shows without a cluster.
Status check_source(const TemplateDeclaration& declared);

}  // namespace gatehouse::templates
