// Reads what is intact in a damaged database file. The seal tells which pages those are.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "member/backend/store.h"

namespace gatehouse::backend {

struct Remains {
  // A damaged page, which covered the keys [low, high). An empty bound is open.
  struct Gap {
    Bucket bucket;
    PageId page;
    std::string_view low;
    std::string_view high;
    std::vector<Change> legible;  // what its rows appear to be; any part may be wrong
  };

  Image image;  // which all views point into
  Batch rows;   // verified
  std::vector<Gap> gaps;
  bool sealed = true;  // otherwise only the structure of the pages was verified
};

// Of the last commit, or of the one before if the list of buckets is damaged. DataLoss if the file
// has damage and no seal, or too much damage to locate. Takes no lock: nobody may be writing.
Result<Remains> salvage(env::FileSystem& files, const std::string& path);

}  // namespace gatehouse::backend
