// State: the parts of a member's replicated state machine. The owner keeps them alive.
#pragma once

#include "member/alarm/alarm_store.h"
#include "member/auth/store.h"
#include "member/backend/backend.h"
#include "member/lease/lessor.h"
#include "member/membership/cluster.h"
#include "member/mvcc/store.h"

namespace gatehouse::apply {

struct State {
  backend::Backend& backend;
  mvcc::Store& store;
  lease::Lessor& lessor;
  alarm::AlarmStore& alarms;
  membership::Cluster& cluster;
  auth::Store& users;
};

}  // namespace gatehouse::apply
