use futures_util::FutureExt;
use tokio::time::timeout;

use super::*;

fn connections<const COUNT: usize>() -> [Arc<UnsentResponses>; COUNT] {
    let member = UnsentOfMember::new(None);
    std::array::from_fn(|_| UnsentResponses::new(&member, None))
}

#[test]
fn a_client_that_does_not_read_gets_no_further_responses() {
    let [unsent] = connections();
    assert!(unsent.add(100).is_none());
    let first = unsent.add(BYTES_MAX / 2);
    assert!(unsent.room(Headroom::Much).now_or_never().is_some());
    let second = unsent.add(BYTES_MAX);
    let mut room = Box::pin(unsent.room(Headroom::Little));
    assert!((&mut room).now_or_never().is_none());
    drop(first);
    assert!((&mut room).now_or_never().is_none());
    drop(second);
    assert!((&mut room).now_or_never().is_some());
}

#[test]
fn it_takes_three_connections_to_hold_up_others() {
    let [a, b, c, other] = connections();
    let _huge = [a.add(10 * BYTES_MAX), b.add(10 * BYTES_MAX)];
    assert!(other.has_room(Headroom::Much));
    let third = c.add(IDLE_BYTES_MAX);
    assert!(other.has_room(Headroom::Little) && !c.has_room(Headroom::Little));
    let mut room = Box::pin(other.room(Headroom::Much));
    assert!((&mut room).now_or_never().is_none());
    drop(third);
    assert!((&mut room).now_or_never().is_some());
}

#[tokio::test]
async fn only_connections_that_hardly_read_make_room() {
    let [reading, stalled, third, idle] = connections();
    let [with_room] = connections();
    let _unread = [&stalled, &third, &with_room].map(|unsent| unsent.add(BYTES_MAX));
    let response = reading.add(BYTES_MAX).unwrap();
    let mut waiting = Box::pin(idle.room(Headroom::Much));
    assert!((&mut waiting).now_or_never().is_none());
    let not_in_the_way: [_; 3] = connections();
    let _also_unread = not_in_the_way
        .each_ref()
        .map(|unsent| unsent.add(BYTES_MAX));
    let stays = |unsent| {
        timeout(PATIENCE * 5 / 4, UnsentResponses::stalled(unsent)).map(|end| end.is_err())
    };
    let read = async { response.note_sent(BYTES_MAX / PARTS) };
    let ends = tokio::join!(biased; stays(&reading), stays(&idle), stays(&with_room), stays(&not_in_the_way[0]), stalled.stalled(), read);
    assert_eq!(ends, (true, true, true, true, BYTES_MAX, ()));
}

#[test]
fn the_limits_shrink_with_the_memory() {
    let member = UnsentOfMember::new(Some(512 << 20));
    let [reader, first, second, third] =
        std::array::from_fn(|_| UnsentResponses::new(&member, None));
    let _unread = [first.add(32 << 20), second.add(BYTES_MAX)];
    assert!(!first.has_room(Headroom::Much) && reader.has_room(Headroom::Much));
    let _more = third.add(1 << 20);
    assert!(!reader.has_room(Headroom::Much));
}

#[test]
fn the_limit_grows_with_the_memory() {
    let member = UnsentOfMember::new(Some(16 << 30));
    let all: [_; 33] = std::array::from_fn(|_| UnsentResponses::new(&member, None));
    let _unread: Vec<_> = all[1..]
        .iter()
        .map(|unsent| unsent.add(BYTES_MAX))
        .collect();
    assert!(all[0].has_room(Headroom::Much));
    let _more = all[0].add(IDLE_BYTES_MAX);
    assert!(!all[0].has_room(Headroom::Much));
}

#[test]
fn idle_connections_get_a_long_value_only_up_to_a_ceiling() {
    let [a, b, c, d, idle] = connections();
    let _huge = [&a, &b, &c].map(|account| account.add(BYTES_MAX));
    assert!(idle.has_room(Headroom::OneValue));
    let beyond = d.add(IDLE_BYTES_MAX);
    assert!(idle.has_room(Headroom::Little));
    let mut room = Box::pin(idle.room(Headroom::OneValue));
    assert!((&mut room).now_or_never().is_none());
    drop(beyond);
    assert!((&mut room).now_or_never().is_some());
}

#[test]
fn only_a_caller_above_its_share_waits() {
    let [other, next, slow @ ..] = connections::<12>();
    other.name_caller("other");
    let _unread = slow.each_ref().map(|account| account.add(BYTES_MAX));
    assert!(other.has_room(Headroom::Much) && !next.has_room(Headroom::Much));
    let response = other.add(BYTES_MAX * 3 / 4).unwrap();
    let mut room = Box::pin(other.room(Headroom::Much));
    assert!((&mut room).now_or_never().is_none());
    drop(response.split_off(BYTES_MAX / 2));
    assert!(
        (&mut room).now_or_never().is_some(),
        "sent bytes still count"
    );
}

#[test]
fn any_number_of_callers_has_a_limit() {
    let all = connections::<20>();
    let served = all.iter().enumerate().filter_map(|(number, account)| {
        account.name_caller(&number.to_string());
        account
            .has_room(Headroom::Much)
            .then(|| account.add(BYTES_MAX))
    });
    let served = Vec::from_iter(served);
    assert_eq!(served.len(), 3);
    let _begun_meanwhile = all[3].add(BYTES_MAX);
    assert!(all[19].has_room(Headroom::OneValue) && all[19].begin().has_room());
    let _grown_in_the_log = [4, 5].map(|number| all[number].add(BYTES_MAX));
    assert!(!all[19].begin().has_room());
}
