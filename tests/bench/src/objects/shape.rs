//! Bytes that cost a compressor as much as real objects do.
//!
//! New text alternates with repetitions of earlier text: short ones like the names of fields, and
//! long ones like a second container. Their lengths decide how far a value shrinks, their number how
//! fast it expands, and the alphabet what zstd gains over LZ4.

use fastrand::Rng;

/// Different values of each resource. No store compares the values of different keys.
pub(super) const VARIANTS: usize = 61;
/// The variants are cut from so many texts, as pods come from a few templates. The processor learns
/// their branches, and expands them much faster than unrelated values.
const TEMPLATES: usize = 12;
/// All values begin alike, so a sort has to look further.
const HEAD: &[u8] = b"k8s\0\n\t\n\x02v1\x12\x03";
/// The common characters come first.
const ALPHABET: &[u8] = b"etaoirsnclpdmu\"-f:.\n\x12\0gbkhvy/0123456789{},\x1a\x01\x02\x04\x08\x10\
    wxzjqETASRPONILCDMUFHGBKVY_\\*=@$\x03\x05\x06\x07\x0b\x0c\x0e\x0f";
/// No compressor looks for shorter repetitions.
const REPETITION_MIN: usize = 4;

/// How the values of a resource are made. All lengths are evenly distributed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shape {
    pub(super) len_min: usize,
    pub(super) len_max: usize,
    pub(super) new_max: usize,
    pub(super) short_max: usize,
    pub(super) long_max: usize,
    /// How many of a hundred repetitions are long.
    pub(super) long_percent: usize,
    /// How much of the alphabet is used.
    pub(super) characters: usize,
}

impl Shape {
    pub(super) fn len(&self, variant: usize) -> usize {
        self.len_min + (self.len_max - self.len_min) * variant / (VARIANTS - 1)
    }

    pub(super) fn generate(&self, variant: usize) -> Vec<u8> {
        let len = self.len(variant);
        let mut rng = Rng::with_seed((variant % TEMPLATES) as u64);
        let mut value = HEAD.to_vec();
        // Where new text begins. A repetition begins there too, as a word does.
        let mut starts = Vec::new();
        while value.len() < len {
            starts.push(value.len());
            for _ in 0..rng.usize(1..=self.new_max) {
                let rarest = rng.usize(..self.characters);
                value.push(ALPHABET[rng.usize(..=rarest)]);
            }
            let longest = match rng.usize(..100) < self.long_percent {
                true => self.long_max,
                false => self.short_max,
            };
            let low = starts[rng.usize(..starts.len())];
            let high = low + rng.usize(REPETITION_MIN..=longest);
            value.extend_from_within(low..high.min(value.len()));
        }
        value.truncate(len);
        value
    }
}
