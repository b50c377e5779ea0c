//! The base64 of keys and signatures: the standard alphabet, with padding (TEXT-2).
//!
//! Signatures are most of a ledger's bytes, so they are decoded with vector instructions where those exist.

use std::sync::LazyLock;

use base64::engine;

#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
pub(crate) static BASE64: LazyLock<engine::Simd> =
    LazyLock::new(|| engine::Simd::standard(engine::general_purpose::PAD));

#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
pub(crate) static BASE64: LazyLock<engine::GeneralPurpose> =
    LazyLock::new(|| engine::general_purpose::STANDARD);

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use proptest::collection::vec;
    use proptest::prelude::any;
    use proptest::proptest;
    use proptest::test_runner::{Config, RngSeed};

    use super::BASE64;

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::with_cases(12) })]

        // Members with different processors must accept exactly the same lines.
        #[test]
        fn every_processor_reads_and_refuses_the_same_texts(bytes in vec(any::<u8>(), 0..200)) {
            let text = STANDARD.encode(&bytes);
            assert_eq!(BASE64.encode(&bytes), text);
            assert_eq!(BASE64.decode(&text), Ok(bytes));

            for position in 0..text.len() {
                let mut changed = text.clone().into_bytes();
                for byte in 0..=u8::MAX {
                    changed[position] = byte;
                    assert_eq!(BASE64.decode(&changed).ok(), STANDARD.decode(&changed).ok());
                }
            }
        }
    }
}
