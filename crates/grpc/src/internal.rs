//! The parts from which `ferrod-server` builds its listeners and HTTP interfaces. They are for that
//! crate alone, and may change with it.

pub use crate::audit::AuditLog;
pub use crate::call_services::CallServices;
pub use crate::calls::credentials::CallCredentials;
pub use crate::calls::in_process::{InProcessClient, ResponseMessages};
pub use crate::calls::note_range;
pub use crate::calls::pieces::Pieces;
pub use crate::calls::{dispatch, reply, status};
pub use crate::limits::connection::ConnectionLimits;
pub use crate::limits::long_reads::LongReads;
pub use crate::limits::password_work::PasswordWork;
pub use crate::limits::unfinished::{
    TooManyUnfinished, UnfinishedOfConnection, UnfinishedRequest, UnfinishedRequests,
};
pub use crate::limits::unsent::{Headroom, UnsentResponses};
pub use crate::service::{WorkerRuntime, service};
pub use crate::serving::ServingState;
pub use crate::spans::{SpanQueue, Tracer, export as export_spans};
pub use crate::worker::Worker;
