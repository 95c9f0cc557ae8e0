# Values for chart 0.1.0, with which a fourth member has joined.
replicas: 4
initialClusterState: existing
flags:
  auto-compaction-retention: 1h
  pre-vote: true
  quota-backend-bytes: 8589934592
