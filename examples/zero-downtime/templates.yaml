# In services.d on host2: keeps nginx's list of servers current.
templates:
  - source: $examples/zero-downtime/balancer.conf.mustache
    destination: $directory/balancer.conf
    services: [web]
    check: [$nginx, -e, stderr, -p, $directory, -c, "{}", -t]
    reload: [$nginx, -e, stderr, -p, $directory, -c, "{}", -s, reload]
