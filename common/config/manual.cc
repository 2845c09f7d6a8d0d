
#include "common/base/ascii.h"
#include "common/base/roff.h"
#include "common/config/help.h"
#include "common/config/option_value.h"

namespace gatehouse::config {
namespace {

void append_section(std::string& out, std::string_view title) {
  out.append(".SH ").append(title).append("\n");
}

void append_option(std::string& out, std::string_view dashes, const Option& option) {
  out += ".TP\n\\fB" + roff_text(dashes) + roff_text(option.name) + "\\fR";
  if (const std::string takes = placeholder(option); !takes.empty()) {
    out += " \\fI" + roff_text(takes.substr(1)) + "\\fR";
  }
  out += "\n" + roff_text(described(option)) + "\n";
}

}  // namespace

std::string manual_text(const Schema& schema, const Manual& manual) {
  std::string out = ".TH " + roff_text(ascii::upper(manual.name)) +
                    " 8 \"\" Gatehouse \"System Administration\"\n";
  append_section(out, "NAME");
  out += roff_text(manual.name) + " \\- " + roff_text(manual.summary) + "\n";
  append_section(out, "SYNOPSIS");
  out += "\\fB" + roff_text(schema.program) + "\\fR [\\fIflags\\fR]\n";
  append_section(out, "DESCRIPTION");
  for (const std::string& paragraph : manual.description) {
    out += ".PP\n" + roff_text(paragraph) + "\n";
  }
  append_section(out, "OPTIONS");
  for (const std::string_view group : groups_of(schema)) {
    out += ".SS " + roff_text(group.empty() ? "Flags" : group) + "\n";
    for (const Option& option : schema.options) {
      if (option.group == group && !option.hidden) append_option(out, "--", option);
    }
  }
  if (!schema.items.key.empty()) {
    append_section(out, ascii::upper(schema.items.key));
    out += roff_text(before_items(schema)) + "\n";
    for (const Option& option : schema.items.options) append_option(out, "", option);
    out += ".PP\n" + roff_text(after_items(schema)) + "\n";
  }
  if (!schema.env_prefix.empty() && !schema.options.empty()) {
    append_section(out, "ENVIRONMENT");
    const Option& first = schema.options.front();
    out += "Each flag has an environment variable: \\fB" +
           roff_text(environment_name(schema, first)) + "\\fR for \\fB\\-\\-" +
           roff_text(first.name) + "\\fR.\n";
  }
  for (const auto& [title, body] : manual.sections) {
    append_section(out, title);
    out += body;
  }
  return out;
}

}  // namespace gatehouse::config
