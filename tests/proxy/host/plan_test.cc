#include "proxy/host/registration/plan.h"

#include <gtest/gtest.h>

#include "tests/common/sim/log_capture.h"

namespace gatehouse::agent {
namespace {

std::string text_of(const etcdserverpb::TxnRequest& txn);

std::string text_of(const etcdserverpb::RequestOp& op) {
  if (op.has_request_txn()) return '(' + text_of(op.request_txn()) + ')';
  if (op.has_request_range()) return "get " + op.request_range().key() + ';';
  if (op.has_request_delete_range()) return "del " + op.request_delete_range().key() + ';';
  const auto& put = op.request_put();
  return "put " + put.key() + '=' + put.value() + '@' + std::to_string(put.lease()) + ';';
}

std::string text_of(const etcdserverpb::TxnRequest& txn) {
  std::string text;
  for (const auto& compare : txn.compare()) {
    text += "if " + compare.key();
    if (compare.has_lease()) text += '@' + std::to_string(compare.lease());
    if (compare.has_mod_revision()) text += '#' + std::to_string(compare.mod_revision());
    if (compare.has_value()) text += '=' + compare.value();
    text += ' ';
  }
  for (const auto& op : txn.success()) text += text_of(op);
  for (const auto& op : txn.failure()) text += " else " + text_of(op);
  return text;
}

struct Plan : ::testing::Test {
  Plan() { suspended.suspend(unavailable("refused"), 0); }

  log::Capture log;
  HostPresence presence{etcd::ServiceKeys(""), 1000, log.logger()};
  HostPresence suspended = presence;
  const std::string alive = "-hosts/alive/h";
};

TEST_F(Plan, HasTheNextWrite) {
  const struct {
    Records records;  // lease, wanted, known, leftovers
    const char* write;
    bool deletes_first = false;
  } rows[] = {
      {{7, {{"a", {"1"}}}, {{"a", {"1"}}}}, ""},
      {{7, {{"a", {"1"}}, {"b", {"2"}}}, {{"b", {"1"}}}}, "put a=1@7;put b=2@7;"},
      {{7, {{"a", {"1"}}}, {{"a", {}}}}, "put a=1@7;"},
      {{7, {{"a", {"1"}}}, {{"a", {.value = "1", .overwritten = true}}}}, ""},
      {{7, {{"a", {"1", true}}}}, "if a#0 put a=1@7; else get a;"},
      {{7, {{"a", {"1", true, 5}}}}, "if a#5 put a=1@7; else get a;"},
      {{7, {{"a", {.value = "1", .alone = true}}, {"b", {"2"}}}}, "put a=1@7;"},
      {{7, {{"a", {"1", true}}, {"b", {"2"}}, {"c", {"3", true, 5}}}},
       "if a#0 if c#5 put a=1@7;put c=3@7; else get a; else get c;"},
      {{7, {}, {{"a", {"1"}}, {"b", {"1"}}}}, "(if a@7 del a;)(if b@7 del b;)"},
      {{0, {}, {}, {{"a", "1"}, {"b", "2"}}}, "(if a=1 del a;)(if b=2 del b;)"},
      {{7, {{"a", {.denial = "denied"}}, {"b", {"2"}}}}, "put b=2@7;"},
      {{7, {}, {{"a", {"1"}}}}, "if a@7 del a;"},
      {{7, {}, {{"a", {.adopted = true}}}}, ""},
      {{7, {}, {{"a", {.denied = true}}, {"b", {"1"}}}}, "if b@7 del b;"},
      {{7, {}, {{"a", {.drained = true}}}}, "if a@7 del a; else (if a@0 del a;)"},
      {{7, {{"b", {"1"}}}, {{"a", {"1"}}}}, "put b=1@7;"},
      {{7, {{"b", {"1"}}}, {{"a", {"1"}}}}, "if a@7 del a;", true},
      {{0, {}, {}, {{"a", "1"}}}, "if a=1 del a;"},
      {{0, {{"b", {"1"}}}, {}, {{"a", "1"}}}, ""},
      {{0, {{"b", {"1"}}}, {}, {{"a", "1"}}}, "if a=1 del a;", true},
      {{7, {{alive, {"1"}}}, {}, {}, &presence},
       "put -hosts/known/h=@0;del -hosts/lost/h;put -hosts/alive/h=1@7;"},
      {{7, {{alive, {"1"}}, {"a", {"1"}}}, {}, {}, &suspended}, "put a=1@7;"},
      {{7, {}, {{alive, {"1"}}}, {}, &presence},
       "if -hosts/alive/h@7 del -hosts/alive/h;del -hosts/known/h;"},
  };
  for (const auto& row : rows) {
    const std::optional<Write> write = next_write(row.records, row.deletes_first);
    EXPECT_EQ(write ? text_of(write->request) : "", row.write) << "row " << &row - rows;
  }
}

TEST_F(Plan, LeavesNoHostRecordWithoutALease) {
  const Records records{7,
                        {{alive, {"1"}}, {"a", {"2"}}, {"unwritten", {"3"}}},
                        {{alive, {"1"}}, {"a", {}}, {"unwanted", {"4"}}},
                        {},
                        &presence};
  EXPECT_EQ(text_of(last_writes(records, 9).at(0)),
            "(if -hosts/alive/h@7 put -hosts/alive/h=1@9;put -hosts/known/h=@9;del -hosts/lost/h;)"
            "(if a@7 put a=2@9;)");
  EXPECT_EQ(text_of(last_writes(records, 0).at(0)),
            "if -hosts/alive/h@7 del -hosts/alive/h;del -hosts/known/h;");
}

}  // namespace
}  // namespace gatehouse::agent
