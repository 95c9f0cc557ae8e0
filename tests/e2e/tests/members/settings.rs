//! Settings and requests at the edge of what etcd accepts.
