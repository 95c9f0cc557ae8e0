//! What a client may take of a member's memory and time.

pub(crate) mod connection;
pub(crate) mod copy_room;
pub(crate) mod long_reads;
pub(crate) mod password_work;
pub(crate) mod read_kind;
pub(crate) mod reads;
pub(crate) mod turns;
pub(crate) mod unfinished;
pub(crate) mod unsent;
pub(crate) mod window_size;
pub(crate) mod write_cost;
pub(crate) mod write_window;
