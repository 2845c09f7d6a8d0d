// From a Mustache template, keys and services to the text of a file. docs/templates.md
// lists the names that a template may use.
//
// Any thread.
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/base/result.h"
#include "proxy/host/declarations/template_declaration.h"
#include "proxy/host/templates/input.h"

namespace gatehouse::templates {

using agent::TemplateDeclaration;

struct Rendering {
  std::string text;
  // About instances that the template omits, and services that have no records.
  std::set<std::string> warnings;
  // An error for each service that is below `min-instances`. The text must not be used as it is.
  std::map<std::string, Status> shortages;
};

// InvalidArgument for a template that does not parse or uses an unknown name, and for a value with
// control characters between two braces. NotFound if it needs a key that does not exist, or if the
// input is below `min-keys`. No record makes it fail: an unfit one is left out.
Result<Rendering> render(const std::string& source, const Input& input,
                         const TemplateDeclaration& declared = {});

// Reads the template's file and renders it. Errors name the file, and a blank file is one.
Result<Rendering> render_source(const TemplateDeclaration& declared, const Input& input);

// What is wrong with the template, as far as that shows without a cluster.
Status check_source(const TemplateDeclaration& declared);

}  // namespace gatehouse::templates
