//! Room for the copies of a long message that a stream makes for its own client.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use ferrod_env::steps::LITTLE_BYTES;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

use super::unsent::{Headroom, UnsentResponse, UnsentResponses};

/// The room of the current message.
pub(crate) struct CopyRoom {
    account: Arc<UnsentResponses>,
    waiting: Option<BoxFuture<'static, ()>>,
    reserved: Option<Arc<UnsentResponse>>,
}

impl CopyRoom {
    pub(crate) fn new(account: Arc<UnsentResponses>) -> CopyRoom {
        CopyRoom {
            account,
            waiting: None,
            reserved: None,
        }
    }

    /// Waits for room to copy and convert a message of `bytes`. It is kept until a call with few bytes.
    pub(crate) fn poll_reserve(&mut self, cx: &mut Context<'_>, bytes: usize) -> Poll<()> {
        if bytes <= LITTLE_BYTES {
            self.reserved = None;
        } else if self.reserved.is_none() {
            let waiting = self.waiting.get_or_insert_with(|| {
                let account = self.account.clone();
                async move { account.room(Headroom::Much).await }.boxed()
            });
            ready!(waiting.poll_unpin(cx));
            self.waiting = None;
            self.reserved = self.account.add(2 * bytes);
        }
        Poll::Ready(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::unsent::UnsentOfMember;
    use super::*;

    #[test]
    fn long_messages_of_all_connections_share_a_budget() {
        let member = UnsentOfMember::new(Some(128 << 20));
        let cx = &mut Context::from_waker(std::task::Waker::noop());
        let mut rooms = [(); 4].map(|()| CopyRoom::new(UnsentResponses::new(&member, None)));
        let reserved = rooms
            .each_mut()
            .map(|room| room.poll_reserve(cx, 3 << 20).is_ready());
        assert_eq!(reserved, [true, true, true, false]);
        assert!(rooms[0].poll_reserve(cx, 0).is_ready());
        assert!(rooms[3].poll_reserve(cx, 3 << 20).is_ready());
    }
}
