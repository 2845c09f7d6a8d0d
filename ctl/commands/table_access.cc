#include "ctl/commands/command_table.h"
#include "ctl/commands/families.h"

namespace gatehouse::ctl {
namespace {

using enum FlagKind;

Command user_commands() {
  const Flag interactive{"interactive", kBool, "true",
                         "prompt for the password; if false, read one line from stdin"};
  return {.name = "user",
          .summary = "Manages users",
          .commands = {
              {.name = "add",
               .arguments = "<user name or user:password> [options]",
               .summary = "Adds a user",
               .flags = {interactive,
                         {"new-user-password", kString, "", "password of the new user"},
                         {"no-password", kBool, "",
                          "create a user who can authenticate only with a certificate"}},
               .run = run_user_add},
              {.name = "delete",
               .arguments = "<user name>",
               .summary = "Deletes a user",
               .run = run_user_delete},
              {.name = "get",
               .arguments = "<user name> [options]",
               .summary = "Shows a user's roles",
               .flags = {{"detail", kBool, "", "also show the permissions of each role"}},
               .run = run_user_get},
              {.name = "grant-role",
               .arguments = "<user name> <role name>",
               .summary = "Grants a role to a user",
               .run = run_user_grant_role},
              {.name = "list", .summary = "Lists the users", .run = run_user_list},
              {.name = "passwd",
               .arguments = "<user name> [options]",
               .summary = "Changes a user's password",
               .flags = {interactive},
               .run = run_user_passwd},
              {.name = "revoke-role",
               .arguments = "<user name> <role name>",
               .summary = "Revokes a role from a user",
               .run = run_user_revoke_role},
          }};
}

Command role_commands() {
  const std::vector<Flag> range = {
      {"prefix", kBool, "", "match all keys that start with the given key"},
      {"from-key", kBool, "", "match all keys greater than or equal to the given key"}};
  return {.name = "role",
          .summary = "Manages roles and permissions",
          .commands = {
              {.name = "add",
               .arguments = "<role name>",
               .summary = "Adds a role",
               .run = run_role_add},
              {.name = "delete",
               .arguments = "<role name>",
               .summary = "Deletes a role",
               .run = run_role_delete},
              {.name = "get",
               .arguments = "<role name>",
               .summary = "Shows a role's permissions",
               .run = run_role_get},
              {.name = "grant-permission",
               .arguments = "[options] <role name> <permission type> <key> [endkey]",
               .summary = "Grants read, write or readwrite permission to a role",
               .flags = range,
               .run = run_role_grant_permission,
               .max_words = 4},
              {.name = "list", .summary = "Lists the roles", .run = run_role_list},
              {.name = "revoke-permission",
               .arguments = "<role name> <key> [endkey]",
               .summary = "Revokes a permission from a role",
               .flags = range,
               .run = run_role_revoke_permission,
               .max_words = 3},
          }};
}

}  // namespace

std::vector<Command> concurrency_commands() {
  return {
      {.name = "elect",
       .arguments = "<election-name> [proposal]",
       .summary = "Campaigns in a leader election, or observes one",
       .flags = {{"listen", kBool, "", "observe the election instead of campaigning", 'l'}},
       .run = run_elect},
      {.name = "lock",
       .arguments = "<lockname> [command arg1 arg2 ...]",
       .summary = "Acquires a lock and optionally runs a command while holding it",
       .flags = {{"ttl", kInt, "10", "seconds until the lock is released if its holder fails"}},
       .run = run_lock},
  };
}

std::vector<Command> authentication_commands() {
  return {
      {.name = "auth",
       .summary = "Enables or disables authentication",
       .commands =
           {{.name = "disable", .summary = "Disables authentication", .run = run_auth_disable},
            {.name = "enable", .summary = "Enables authentication", .run = run_auth_enable},
            {.name = "init",
             .arguments = "<proxy user>",
             .summary = "Creates root and the proxies' user, and enables authentication",
             .details = "Waits for the cluster, creates root and the proxies' user, and enables "
                        "authentication. A new root has no password, so connect with root's "
                        "certificate. The proxies' user gets the role proxy and the password in "
                        "GATEHOUSE_PROXY_PASSWORD. The command can be repeated.",
             .run = run_auth_init},
            {.name = "status",
             .summary = "Shows whether authentication is enabled",
             .run = run_auth_status}}},
      role_commands(),
      user_commands(),
  };
}

}  // namespace gatehouse::ctl
