//! The form of a certificate (RFC 5280, 4.1) and of a private key in DER. Releases of Go differ in how
//! much of it they check.

const BOOLEAN: u8 = 0x01;
const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const OCTET_STRING: u8 = 0x04;
const OBJECT_ID: u8 = 0x06;
const PRINTABLE_STRING: u8 = 0x13;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const VERSION: u8 = 0xa0;
const CURVE: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
/// The bit of a tag whose content is elements.
const CONSTRUCTED: u8 = 0x20;
/// The bits of a tag that are all set if more bytes of it follow. No tag of a certificate has that.
const NUMBER: u8 = 0x1f;
/// The id of the extension subjectAltName.
const OTHER_NAMES: &[u8] = &[0x55, 0x1d, 0x11];
const DEPTH_MAX: usize = 16;

/// A tag and its content.
type Element<'d> = (u8, &'d [u8]);

/// Takes the first element from `bytes`.
fn take<'d>(bytes: &mut &'d [u8]) -> Option<Element<'d>> {
    let ([tag, first], rest) = bytes.split_first_chunk()?;
    let (len, rest) = match (*first, rest) {
        (short @ 0..=0x7f, rest) => (usize::from(short), rest),
        (0x81, [len @ 0x80..=0xff, rest @ ..]) => (usize::from(*len), rest),
        (0x82, [high @ 1..=0xff, low, rest @ ..]) => {
            (u16::from_be_bytes([*high, *low]).into(), rest)
        }
        _ => return None,
    };
    let (content, rest) = rest.split_at_checked(len).filter(|_| tag & NUMBER != NUMBER)?;
    *bytes = rest;
    Some((*tag, content))
}

fn expect<'d>(bytes: &mut &'d [u8], wanted: u8) -> Option<&'d [u8]> {
    take(bytes).filter(|(tag, _)| *tag == wanted).map(|(_, content)| content)
}

/// Whether `bytes` is nothing but elements, of which `holds`.
fn all(mut bytes: &[u8], holds: impl Fn(Element<'_>) -> bool) -> bool {
    while !bytes.is_empty() {
        if !take(&mut bytes).is_some_and(&holds) {
            return false;
        }
    }
    true
}

/// Whether every element in `bytes` has the form of its type.
pub(super) fn is_well_formed(bytes: &[u8]) -> bool {
    has_form(bytes, 0)
}

fn has_form(bytes: &[u8], depth: usize) -> bool {
    all(bytes, |(tag, content)| match tag {
        _ if tag & CONSTRUCTED != 0 => depth < DEPTH_MAX && has_form(content, depth + 1),
        BOOLEAN => matches!(content, [0 | 0xff]),
        BIT_STRING => matches!(content, [0..=7, ..]),
        OBJECT_ID => matches!(content, [.., 0..=0x7f]),
        PRINTABLE_STRING => content.iter().all(|byte| (b' '..=b'z').contains(byte)),
        UTC_TIME | GENERALIZED_TIME => {
            matches!(content, [digits @ .., b'Z'] if digits.iter().all(u8::is_ascii_digit))
        }
        _ => true,
    })
}

/// Whether a certificate has the form of one in all its parts. `None` if no release of Go can parse it.
pub(super) fn is_sound_certificate(bytes: &[u8]) -> Option<bool> {
    let whole = &mut expect(&mut &*bytes, SEQUENCE)?;
    let signed = &mut expect(whole, SEQUENCE)?;
    let algorithm = expect(whole, SEQUENCE)?;
    expect(whole, BIT_STRING)?;
    if signed.first() == Some(&VERSION) {
        take(signed)?;
    }
    expect(signed, INTEGER)?;
    let mut next = || expect(signed, SEQUENCE);
    let (signed_algorithm, issuer, validity, subject, _key) =
        (next()?, next()?, next()?, next()?, next()?);
    let is_name = |name| all(name, |(tag, _)| tag == SET);
    let mut is_sound = is_well_formed(bytes)
        && algorithm == signed_algorithm
        && is_name(issuer)
        && is_name(subject)
        && all(validity, |(tag, _)| [UTC_TIME, GENERALIZED_TIME].contains(&tag));
    if signed.first() != Some(&EXTENSIONS) {
        return Some(is_sound && signed.is_empty());
    }
    let extensions = &mut expect(&mut expect(signed, EXTENSIONS)?, SEQUENCE)?;
    while !extensions.is_empty() {
        let extension = &mut expect(extensions, SEQUENCE)?;
        let id = expect(extension, OBJECT_ID)?;
        if extension.first() == Some(&BOOLEAN) {
            take(extension)?;
        }
        let value = expect(extension, OCTET_STRING)?;
        if id == OTHER_NAMES && !all(expect(&mut &*value, SEQUENCE)?, |_| true) {
            return None;
        }
        is_sound &= is_well_formed(value);
    }
    Some(is_sound)
}

/// A private key on an elliptic curve.
pub(super) struct EcKey<'d> {
    /// The object id of the curve.
    pub curve: &'d [u8],
    /// The private number, big-endian.
    pub private: &'d [u8],
}

impl<'d> EcKey<'d> {
    /// Reads a key that stands alone (RFC 5915), or is wrapped in PKCS #8 (RFC 5208).
    pub fn read(mut bytes: &'d [u8]) -> Option<EcKey<'d>> {
        let mut key = expect(&mut bytes, SEQUENCE)?;
        let mut outer_curve = None;
        let mut version = expect(&mut key, INTEGER)?;
        if version == [0] {
            let algorithm = &mut expect(&mut key, SEQUENCE)?;
            expect(algorithm, OBJECT_ID)?;
            outer_curve = Some(expect(algorithm, OBJECT_ID)?);
            key = expect(&mut expect(&mut key, OCTET_STRING)?, SEQUENCE)?;
            version = expect(&mut key, INTEGER)?;
        }
        let private = expect(&mut key, OCTET_STRING).filter(|_| version == [1])?;
        let curve = outer_curve.or_else(|| expect(&mut expect(&mut key, CURVE)?, OBJECT_ID))?;
        Some(EcKey { curve, private })
    }
}
