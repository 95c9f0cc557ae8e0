//! Data directories that are damaged, replaced or lost, and the way out of each refusal.
