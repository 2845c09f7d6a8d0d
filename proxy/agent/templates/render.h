// From a Mustache template, keys and services to the text of a file. docs/reference/templates.md lists the
// names that a template may use.
//
// Any thread.
#pragma once

#include <set>
#include <string>

#include "common/base/result.h"
#include "proxy/agent/declarations/template_declaration.h"
#include "proxy/agent/templates/input.h"

namespace gatehouse::templates {

using agent::TemplateDeclaration;

// InvalidArgument for a template that does not parse or uses an unknown name, and for a value with
// control characters between two braces. No record makes it fail: an unfit one is left out.
// `missing` gets the names of keys that are used, do not exist, and are tested by no section.
// `omitted` gets the services whose nested instances are not rendered (nested_instances.h).
Result<std::string> render(const std::string& source, const Input& input,
                           std::set<std::string>* missing = nullptr,
                           std::set<std::string>* omitted = nullptr);

// Reads the template's file and renders it. Errors name the file. With `strict`, a missing key
// is one, and so is a blank file in any case. So is an input below `min-instances` or `min-keys`.
Result<std::string> render_source(const TemplateDeclaration& declared, const Input& input,
                                  std::set<std::string>* missing = nullptr,
                                  std::set<std::string>* omitted = nullptr);

// The message for an element of `missing`.
std::string describe_missing(const TemplateDeclaration& declared, const std::string& name);

// What is wrong with the template, as far as that shows without a cluster.
Status check_source(const TemplateDeclaration& declared);

}  // namespace gatehouse::templates
