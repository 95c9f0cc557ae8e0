//! Full disks, the quota, and what health reports about them.
