// The names of proxy/keys that mirrors use throughout.
#pragma once

#include "etcd/key_range.h"
#include "proxy/keys/entry.h"
#include "proxy/keys/tree.h"

namespace gatehouse::mirror {

using etcd::KeyRange;
using keys::Entry;
using keys::EntryRef;
using keys::make_tombstone;
using keys::Tree;

}  // namespace gatehouse::mirror
