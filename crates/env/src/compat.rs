//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

#[deprecated(note = "use `mutated`")]
#[doc(hidden)]
pub const fn planted(_bug: &str) -> bool {
    false
}

#[cfg(feature = "sim")]
impl<M: Clone> crate::sim::SimNetwork<M> {
    #[deprecated(note = "use `set_faults`")]
    #[doc(hidden)]
    pub fn set_usual(&mut self, faults: crate::sim::LinkFaults) {
        self.set_faults(faults);
    }
}

#[cfg(feature = "sim")]
pub(crate) mod in_sim {
    #[deprecated(note = "use `FaultEffect`")]
    #[doc(hidden)]
    pub type Effect = crate::sim::FaultEffect;

    #[deprecated(note = "use `DiskFault`")]
    #[doc(hidden)]
    pub type Fault = crate::sim::DiskFault;

    #[deprecated(note = "use `DiskCall`")]
    #[doc(hidden)]
    pub type Op = crate::sim::DiskCall;
}
