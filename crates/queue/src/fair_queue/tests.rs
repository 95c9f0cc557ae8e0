//! Who is served when.

use std::collections::VecDeque;

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// A caller and a prefix.
type Names = (u32, u32);

fn flow((caller, prefix): Names) -> Flow {
    Flow::new(&caller.to_be_bytes(), &prefix.to_be_bytes())
}

fn push(queue: &mut FairQueue<Names>, names: Names, size: u64) -> Ticket {
    queue.push(flow(names), Needs { size, bytes: size }, names)
}

/// Gives the next request its turn, and ends that.
fn serve(queue: &mut FairQueue<Names>, afterwards: impl Fn(Names) -> u64) -> Names {
    let (grant, names) = queue.pop().unwrap();
    queue.charge(&grant, afterwards(names));
    queue.release(grant);
    names
}

/// The size of a request and its later charge, which together are `cost`.
fn split(cost: u64, is_known: bool) -> (u64, u64) {
    if is_known { (cost, 0) } else { (1, cost - 1) }
}

#[derive(Debug, Clone)]
enum Step {
    Arrive(Names, u64),
    TakeFree(u64),
    Cancel(usize),
    Evict,
    End(usize, u64),
}

fn step() -> impl Strategy<Value = Step> {
    let size = prop_oneof![1..4_u64, 1..40_u64, 1..200_u64];
    prop_oneof![
        6 => ((0..3_u32, 0..6_u32), size).prop_map(|(names, size)| Step::Arrive(names, size)),
        1 => (1..40_u64).prop_map(Step::TakeFree),
        1 => any::<usize>().prop_map(Step::Cancel),
        1 => Just(Step::Evict),
        4 => any::<(usize, u64)>().prop_map(|(which, cost)| Step::End(which, cost)),
    ]
}

/// A queue beside plain lists of what it must contain.
struct Model {
    queue: FairQueue<Names>,
    waiting: Vec<(Ticket, Names, u64)>,
    running: Vec<Grant>,
}

impl Model {
    fn take(&mut self, step: Step) {
        match step {
            Step::Arrive(names, size) => match self.queue.take_reserved(&flow(names), size) {
                Some(grant) => {
                    assert_eq!(self.bytes_of(|other| other == names), 0, "out of order");
                    self.running.push(grant);
                }
                None => self
                    .waiting
                    .push((push(&mut self.queue, names, size), names, size)),
            },
            Step::TakeFree(size) => {
                let grant = self.queue.take_free(size);
                assert!(grant.is_none() || self.waiting.is_empty(), "out of order");
                self.running.extend(grant);
            }
            Step::Cancel(which) if !self.waiting.is_empty() => {
                self.remove(which % self.waiting.len());
            }
            Step::Evict if !self.waiting.is_empty() => self.evict(),
            Step::End(which, cost) if !self.running.is_empty() => {
                let grant = self.running.remove(which % self.running.len());
                self.queue.charge(&grant, cost);
                self.queue.release(grant);
            }
            _ => {}
        }
        while let Some((grant, names)) = self.queue.pop() {
            let oldest = self.waiting.iter().position(|request| request.1 == names);
            let (ticket, _, size) = self.waiting.remove(oldest.expect("it was refused"));
            assert_eq!((grant.size, self.queue.remove(ticket)), (size, None));
            self.running.push(grant);
        }
        self.check_room();
    }

    fn remove(&mut self, at: usize) {
        let (ticket, names, _) = self.waiting.remove(at);
        assert_eq!(self.queue.remove(ticket), Some(names));
    }

    fn evict(&mut self) {
        let (bytes, ticket) = self.queue.next_to_evict().unwrap();
        let at = self.waiting.partition_point(|request| request.0 < ticket);
        let victim = self.waiting[at].1;
        let weight = |names: Names| {
            let of_caller = self.bytes_of(|other| other.0 == names.0);
            (of_caller, self.bytes_of(|other| other == names))
        };
        assert_eq!(weight(victim).0, bytes);
        for &(other, names, _) in &self.waiting {
            assert!(weight(names).0 <= bytes);
            assert!(names.0 != victim.0 || weight(names) <= weight(victim));
            assert!(names != victim || other <= ticket);
        }
        self.remove(at);
    }

    fn bytes_of(&self, matches: impl Fn(Names) -> bool) -> u64 {
        let requests = self.waiting.iter().filter(|request| matches(request.1));
        requests.map(|request| request.2).sum()
    }

    fn check_room(&self) {
        let capacity = self.queue.capacity;
        let check = |limit: u64, matches: &dyn Fn(&&Grant) -> bool| {
            let sizes = || self.running.iter().filter(matches).map(|grant| grant.size);
            assert!(sizes().sum::<u64>() <= limit || sizes().count() == 1);
        };
        check(capacity.reserve, &|grant| grant.is_from_reserve);
        check(capacity.total - capacity.reserve, &|grant| {
            !grant.is_from_reserve
        });
        for one in self.running.iter().filter(|grant| grant.flow.is_some()) {
            check(capacity.per_flow, &|grant| grant.flow == one.flow);
        }
        assert!(self.waiting.is_empty() || !self.running.is_empty(), "stuck");
        assert_eq!(self.queue.bytes(), self.bytes_of(|_| true));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn flows_keep_their_order_refused_requests_get_no_turn_and_all_room_returns(
        steps in vec(step(), 0..200),
        per_flow in 1..150_u64,
        reserve in 0..40_u64,
    ) {
        let queue = FairQueue::new(Capacity::of(100).per_flow(per_flow).with_reserve(reserve));
        let mut model = Model { queue, waiting: Vec::new(), running: Vec::new() };
        steps.into_iter().for_each(|step| model.take(step));
        while !model.running.is_empty() {
            model.take(Step::End(0, 0));
        }
        let queue = model.queue;
        prop_assert_eq!((queue.used, queue.reserve_used, queue.waiting.len()), (0, 0, 0));
        prop_assert!(!queue.callers.demand().is_active);
    }

    #[test]
    fn callers_get_equal_shares_however_many_prefixes_they_have(
        costs in vec(vec(1..100_u64, 1..6), 2..5),
        is_known: bool,
    ) {
        let cost = |(caller, prefix): Names| costs[caller as usize][prefix as usize];
        let mut queue = FairQueue::new(Capacity::of(1));
        for (caller, prefixes) in (0..).zip(&costs) {
            for names in (0..2 * prefixes.len() as u32).map(|at| (caller, at / 2)) {
                push(&mut queue, names, split(cost(names), is_known).0);
            }
        }
        let mut served: Vec<_> = costs.iter().map(|prefixes| vec![0; prefixes.len()]).collect();
        for _ in 0..200 {
            let names = serve(&mut queue, |names| split(cost(names), is_known).1);
            served[names.0 as usize][names.1 as usize] += cost(names);
            push(&mut queue, names, split(cost(names), is_known).0);
        }
        let of_callers = served.iter().map(|prefixes| prefixes.iter().sum()).collect();
        for shares in served.iter().chain([&of_callers]) {
            let gap = shares.iter().max().unwrap() - shares.iter().min().unwrap();
            prop_assert!(gap <= 200, "{served:?}");
        }
    }

    /// Each rival leaves with its debt, and comes back under a new name.
    #[test]
    fn newcomers_do_not_starve_an_expensive_flow(
        rivals in 1..6_u32,
        cheap in 10..50_u64,
        is_known: bool,
        is_same_caller: bool,
    ) {
        const EXPENSIVE: u64 = 500;
        let needs = |names| split(if names == (0, 0) { EXPENSIVE } else { cheap }, is_known);
        let mut new_names = (1..).map(|n| (if is_same_caller { 0 } else { n }, n));
        let mut queue = FairQueue::new(Capacity::of(1));
        for names in [(0, 0); 3].into_iter().chain(new_names.by_ref().take(rivals as usize)) {
            push(&mut queue, names, needs(names).0);
        }
        for _ in 0..3 {
            let mut passed = 0;
            while serve(&mut queue, |names| needs(names).1) != (0, 0) {
                passed += cheap;
                prop_assert!(passed <= u64::from(rivals + 1) * (EXPENSIVE + 2 * cheap));
                let names = new_names.next().unwrap();
                push(&mut queue, names, needs(names).0);
            }
        }
    }
}

#[test]
fn a_small_request_does_not_wait_for_a_large_one_of_each_caller() {
    const POLITE: Names = (1000, 0);
    let mut queue = FairQueue::new(Capacity::of(1));
    for caller in 0..300 {
        push(&mut queue, (caller, 0), 65_000);
    }
    for _ in 0..70 {
        push(&mut queue, POLITE, 1000);
        let served = [(); 10].map(|()| serve(&mut queue, |_| 0));
        assert!(served.contains(&POLITE));
        for names in served.into_iter().filter(|names| *names != POLITE) {
            push(&mut queue, names, 65_000);
        }
    }
}

#[test]
fn a_flow_at_its_limit_is_passed() {
    let mut queue = FairQueue::new(Capacity::of(4).per_flow(2));
    for names in [(0, 0), (0, 0), (0, 0), (0, 1)] {
        push(&mut queue, names, 1);
    }
    let mut running: VecDeque<_> = std::iter::from_fn(|| queue.pop()).collect();
    assert_eq!(running.len(), 3);
    queue.release(running.pop_front().unwrap().0);
    assert_eq!(queue.pop().unwrap().1, (0, 0));
}

#[test]
fn neither_a_flow_nor_a_caller_takes_the_whole_reserve() {
    let mut queue = FairQueue::<()>::new(Capacity::of(100).with_reserve(16));
    let _flood = queue.take_free(84).unwrap();
    assert!(queue.take_free(1).is_none());
    let mut granted = |names: fn(u32) -> Names| {
        let take = |n| queue.take_reserved(&flow(names(n)), 1);
        (0..100).filter_map(take).count()
    };
    assert_eq!(granted(|_| (0, 0)), 2);
    assert_eq!(granted(|prefix| (1, prefix)), 8);
    assert_eq!(granted(|caller| (caller, 0)), 6);
}
