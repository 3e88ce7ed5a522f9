//! Locates one wrong byte in a snapshot's `state.bin` by its CRC-64, and gives the steps that correct it.
//!
//! A CRC is linear: the XOR of the stored and the computed one, the syndrome, depends only on which
//! bits have changed. Run backwards over the length, the register holds just those bits when it
//! reaches their byte.
//!
//! Other damage passes for one wrong byte with a chance of about length * 255 / 2^64, which is one in
//! 70 million for 1 GiB. The checksum would then fit wrong data, so the steps save the node first.

use std::ops::ControlFlow;
use std::path::Path;

use crate::servers::Log;
use crate::servers::snapshots::procedures::{CORRECT_CHECKSUM, CORRECT_STATE, correct_state};
use crate::servers::snapshots::state::PIECE_BYTES;
use crate::servers::snapshots::{STATE, Snapshots};
use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, Finding, Findings};

/// That of CRC-64/XZ, reflected.
const POLYNOMIAL: u64 = 0xc96c_5795_d787_0f42;

/// The `bits` that have changed in the byte at `offset`.
pub(super) struct WrongByte {
    pub(super) offset: u64,
    bits: u8,
}

/// Whether `remedy` corrects one wrong byte in the state of a snapshot, or in its checksum.
#[doc(hidden)]
pub fn corrects_state(remedy: &Remedy) -> bool {
    matches!(remedy, Remedy::Procedure(it) if it.name == CORRECT_STATE || it.name == CORRECT_CHECKSUM)
}

/// Whether one wrong character of the checksum in `meta.json` explains `syndrome`. Each digit of base64
/// holds six bits, from the highest on.
pub(super) fn is_one_digit(syndrome: u64) -> bool {
    (0..64).step_by(6).any(|before| syndrome & !(0x3f << 58 >> before) == 0)
}

impl WrongByte {
    /// Up to two bytes among `size_bytes`, each of which explains `syndrome`. `progress` gets the number
    /// of bytes searched so far, and can stop the search.
    pub(super) fn locate(
        syndrome: u64,
        size_bytes: u64,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> ControlFlow<(), Vec<WrongByte>> {
        let tables = backward_tables();
        let (mut register, mut found) = (syndrome, Vec::new());
        // The polynomial repeats after about 1 GiB, so the first match need not be the only one.
        for searched in (1..=size_bytes.div_ceil(8)).map(|words| words.saturating_mul(8)) {
            let parts = tables.iter().zip(register.to_le_bytes());
            register = parts.fold(0, |sum, (table, byte)| {
                sum ^ table.get(usize::from(byte)).copied().unwrap_or_default()
            });
            let lane = register.trailing_zeros() / 8;
            if let Some(bits) = register.checked_shr(lane * 8).and_then(|it| u8::try_from(it).ok())
                && let Some(offset) = size_bytes.checked_sub(searched - u64::from(lane))
            {
                found.push(WrongByte { offset, bits });
                if found.len() > 1 {
                    break;
                }
            }
            if searched.is_multiple_of(PIECE_BYTES as u64) {
                progress(searched)?;
            }
        }
        ControlFlow::Continue(found)
    }

    /// The steps for the `file` in which this byte reads as `found`.
    pub(super) fn remedy(&self, file: &Path, found: u8) -> Remedy {
        correct_state(file, self.offset, found ^ self.bits)
    }
}

/// For each byte of the register and each of its values: its share of the register eight bytes earlier.
fn backward_tables() -> [[u64; 256]; 8] {
    let one_bit_back = |register: u64, _| match register >> 63 {
        0 => register << 1,
        _ => ((register ^ POLYNOMIAL) << 1) | 1,
    };
    std::array::from_fn(|lane| {
        std::array::from_fn(|value| (0..64).fold((value as u64) << (8 * lane), one_bit_back))
    })
}

impl Snapshots {
    /// Gives the remedy of the newest snapshot that can be corrected to those `findings` that miss
    /// entries which it holds.
    pub(super) fn share_correction(&self, log: &Log, findings: &mut Findings) -> Option<()> {
        let used = log.state.snapshot_id().map(|it| it.index);
        let mut newer = self.list.iter().filter(|it| Some(it.index) > used);
        let (last, remedy) = newer.find_map(|snapshot| {
            let state = self.path_of(snapshot).join(STATE);
            let own = findings.iter().filter(|it| it.file() == Some(state.as_path()));
            let remedy = own.filter_map(Finding::remedy).find(|it| corrects_state(it))?;
            Some((snapshot.index, remedy.clone()))
        })?;
        let follows = |it: &Finding| match it.code {
            Code::GAP_AFTER_SNAPSHOT => true,
            Code::HOLE => {
                log.holes.iter().any(|hole| hole.last().next() == it.index && hole.first() <= last)
            }
            _ => false,
        };
        findings.update(|it| {
            if it.is_error() && follows(it) {
                *it = it.clone().with_remedy(remedy.clone());
            }
        });
        Some(())
    }
}
