//! Members that found, join and reach a cluster.
