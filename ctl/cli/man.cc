#include "ctl/cli/man.h"

#include "common/base/roff.h"
#include "ctl/cli/help.h"

namespace gatehouse::ctl {
namespace {

std::string section(std::string_view name) { return ".SH " + std::string(name) + "\n"; }

std::string flag_items(const std::vector<Flag>& flags) {
  std::string text;
  for (const Flag& flag : flags) {
    text += ".TP\n";
    if (flag.shorthand != 0) text += std::string("\\fB\\-") + flag.shorthand + "\\fR, ";
    text += "\\fB\\-\\-" + roff_text(flag.name) + "\\fR";
    if (flag.kind != FlagKind::kBool) text += " \\fI" + std::string(kind_text(flag.kind)) + "\\fR";
    text += "\n" + roff_text(flag.help);
    if (!flag.initial.empty() && flag.initial != "0")
      text += " (default " + roff_text(flag.initial) + ")";
    text += "\n";
  }
  return text;
}

std::string paragraphs(std::string_view text) {
  if (text.find("\n  ") == std::string_view::npos) return roff_text(text) + "\n";
  return ".nf\n" + roff_text(text) + "\n.fi\n";  // examples keep their lines
}

void list_commands(const Command& command, const std::string& called, std::string& text) {
  for (const Command& below : command.commands) {
    const std::string name = called + " " + std::string(below.name);
    if (below.run != nullptr) {
      text += ".TP\n\\fB" + roff_text(name) + "\\fR";
      if (!below.arguments.empty()) text += " " + roff_text(below.arguments);
      text += "\n" + roff_text(below.summary) + "\n";
    }
    list_commands(below, name, text);
  }
}

std::string program_sections(const std::string& program) {
  return section("ENVIRONMENT") +
         "Each global flag can be set as \\fBETCDCTL_\\fINAME\\fR, in upper case and with _ for "
         "\\-. Setting both the flag and the variable is an error. Without arguments, "
         "\\fBwatch\\fR uses \\fBETCDCTL_WATCH_KEY\\fR and \\fBETCDCTL_WATCH_RANGE_END\\fR.\n" +
         section("EXIT STATUS") +
         ".TP\n0\nSuccess.\n.TP\n1\nThe request failed, or a flag could not be "
         "parsed.\n.TP\n2\nConnection or authentication failure.\n.TP\n3\nInvalid input to txn or "
         "watch.\n.TP\n4\nUnsupported output format or option value.\n.TP\n5\nA watch or snapshot "
         "was interrupted.\n.TP\n128\nInvalid arguments.\n" +
         section("EXAMPLES") + ".nf\n" +
         roff_text(program + " --endpoints=10.0.0.1:2379 put greeting hello\n" + program +
                   " get greeting -w json\n" + program + " endpoint status --cluster -w table\n") +
         ".fi\n";
}

}  // namespace

std::string man_page(const CommandPath& path, const std::string& program) {
  const Command& command = *path.back();
  const std::string called = called_as(path, program);
  std::string title = called;
  for (char& c : title) {
    c = c == ' ' ? '-' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  }
  std::string name = called;
  for (char& c : name) {
    if (c == ' ') c = '-';
  }
  std::string text = ".TH " + roff_text(title) + " 1 \"\" Gatehouse \"User Commands\"\n" +
                     section("NAME") + roff_text(name) + " \\- " + roff_text(command.summary) + "\n" +
                     section("SYNOPSIS") + "\\fB" + roff_text(called) + "\\fR ";
  text += command.run != nullptr ? roff_text(command.arguments) : "\\fIcommand\\fR";
  text += " [\\fIflags\\fR]\n" + section("DESCRIPTION") +
          paragraphs(command.details.empty() ? command.summary : command.details);
  if (!command.commands.empty()) {
    text += section("COMMANDS");
    list_commands(command, called, text);
  }
  std::vector<Flag> flags = command.flags;
  flags.insert(flags.end(), command.shared_flags.begin(), command.shared_flags.end());
  for (size_t i = 1; i + 1 < path.size(); ++i) {
    flags.insert(flags.end(), path[i]->shared_flags.begin(), path[i]->shared_flags.end());
  }
  if (!flags.empty()) text += section("OPTIONS") + flag_items(flags);
  if (path.size() == 1) return text + program_sections(program);
  return text + section("SEE ALSO") + "\\fB" + roff_text(program) + "\\fR(1)\n";
}

}  // namespace gatehouse::ctl
