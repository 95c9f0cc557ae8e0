//! What happens to a member whose state differs from that of the others.
