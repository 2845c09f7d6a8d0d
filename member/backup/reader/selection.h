// Which generation a restore uses. Pure.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "member/backup/reader/replayer.h"

namespace gatehouse::backup {

// The most recent generation that contains the goal, by descent where that is known and otherwise
// by time. Fails, and lists the choices, if that may not be the one that the operator means.
Result<const Generation*> select_generation(const std::vector<Generation>& catalog,
                                            const Goal& goal,
                                            const std::function<void(const std::string&)>& warn);

// Whether `later` began after `earlier` of the same history had ended, in the log and in time.
bool succeeds(const Generation& later, const Generation& earlier);
// Whether the goal lies between the first snapshot and the end of the log.
bool log_contains(const Generation& generation, const Goal& goal);
// The daily or weekly snapshot with exactly the goal's revision or time, or null.
const SnapshotName* find_archived(const Generation& generation, const Goal& goal);

// What can be restored. Every line starts with a line break.
std::string describe_windows(const std::vector<Generation>& catalog);

}  // namespace gatehouse::backup
