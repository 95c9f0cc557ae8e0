//! The quota of the store, as it is checked when entries are applied.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_mvcc::backend::Backend;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::AlarmType;
use ferrod_store::Answer;

/// The quota of the store.
pub struct StorageQuota {
    /// The limit in bytes; `None` means no limit.
    pub bytes: Option<u64>,
    /// The database. The size that counts is that of the key space, with its unflushed rows.
    pub backend: Arc<dyn Backend>,
    /// Set when the quota is exceeded, so that the server raises the alarm.
    pub exceeded: Arc<AtomicBool>,
}

impl StorageQuota {
    /// A committed request is applied even beyond the quota, because all members must do the same.
    /// But the client gets an error.
    pub(super) fn check(
        &self,
        cost: u64,
        stored: u64,
        answer: Result<Answer, ApiError>,
    ) -> Result<Answer, ApiError> {
        if answer.as_ref().is_ok_and(names_no_space) {
            // That alarm stands for all earlier entries. A member that applies them late must not
            // raise its own when the operator has made room and cleared it.
            self.exceeded.store(false, Ordering::Relaxed);
        }
        let over = self.bytes.is_some_and(|quota| stored + cost >= quota);
        if cost == 0 || !over || answer.is_err() {
            return answer;
        }
        self.exceeded.store(true, Ordering::Relaxed);
        Err(ApiError::NoSpace)
    }
}

fn names_no_space(answer: &Answer) -> bool {
    let Answer::Alarm(response) = answer else {
        return false;
    };
    let mut alarms = response.alarms.iter();
    alarms.any(|alarm| alarm.alarm == AlarmType::Nospace as i32)
}

#[cfg(test)]
mod tests {
    use ferrod_mvcc::backend::Memory;
    use ferrod_proto::etcdserverpb::{AlarmMember, AlarmResponse, PutResponse};

    use super::*;

    fn alarm(kind: AlarmType) -> Result<Answer, ApiError> {
        let alarm = AlarmMember {
            member_id: 1,
            alarm: kind as i32,
        };
        Ok(Answer::Alarm(AlarmResponse {
            header: None,
            alarms: vec![alarm],
        }))
    }

    #[test]
    fn the_alarm_of_another_member_stands_for_earlier_entries() {
        let quota = StorageQuota {
            bytes: Some(100),
            backend: Arc::new(Memory::default()),
            exceeded: Arc::default(),
        };
        let put = quota.check(10, 90, Ok(Answer::Put(PutResponse::default())));
        assert_eq!(put.unwrap_err(), ApiError::NoSpace);
        quota.check(0, 100, alarm(AlarmType::Corrupt)).unwrap();
        assert!(quota.exceeded.load(Ordering::Relaxed));
        quota.check(0, 100, alarm(AlarmType::Nospace)).unwrap();
        assert!(!quota.exceeded.load(Ordering::Relaxed));
    }
}
