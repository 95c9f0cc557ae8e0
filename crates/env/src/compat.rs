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
