// How the old process of an upgrade spreads the ends of its streams over the grace period.
//
// etcd's Go client logs in again for each stream that it reopens, and cannot renew its leases until
// then. Streams therefore end in waves, and the last is the drain. Waves are few and large rather
// than a trickle, because only logins that wait together can share a call (services/logins.h).
//
// Pure; any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace gatehouse::proxy {

inline constexpr uint64_t kWaveIntervalMs = 1000;
// For each kind of stream, on all loops together, unless the grace period is too short for that.
inline constexpr size_t kStreamsPerWave = 128;

struct Wave {
  size_t later_waves = 0;
  size_t loops = 1;

  // How many of one loop's open streams of one kind end now. None does earlier than it has to.
  constexpr size_t share_of(size_t streams) const {
    const size_t per_wave = std::max<size_t>(kStreamsPerWave / loops, 1);
    return streams <= later_waves * per_wave ? 0 : (streams + later_waves) / (later_waves + 1);
  }
};

}  // namespace gatehouse::proxy
