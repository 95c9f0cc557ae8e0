//! A fair queue for something with limited room, such as bytes in flight or threads.
//!
//! A [`Flow`] is a caller and a prefix. Callers get equal shares by cost, and the share of a caller is
//! divided among its prefixes in the same way. A flow keeps its order, and exists only while it has
//! requests. `fair_queue.rs` decides, without locks or clocks; [`Queue`] lets tasks wait for it.
//!
//! ```
//! use ferrod_queue::{Capacity, Flow, Queues};
//!
//! let queue = Queues::new(1 << 20).add(Capacity::of(1));
//! let [greedy, polite] = [b"greedy", b"polite"].map(|caller| Flow::new(caller, b"/"));
//! let first = queue.join(greedy.clone(), 1, 100).take_turn().expect("there is room");
//! let mut second = queue.join(greedy, 1, 100);
//! let mut third = queue.join(polite, 1, 100);
//!
//! first.charge(5000);
//! drop(first);
//! assert!(second.take_turn().is_none());
//! assert!(third.take_turn().is_some());
//! ```

mod capacity;
mod fair_queue;
mod flow;
mod queue;
mod shares;

pub use capacity::Capacity;
pub use flow::Flow;
pub use queue::{Evicted, Queue, Queues, Turn, Waiting};
