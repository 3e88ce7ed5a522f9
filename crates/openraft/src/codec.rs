//! The codecs in which entries, votes and log ids are stored.

use serde::Serialize;
use serde::de::DeserializeOwned;

use raftlog_store_core::codec::Encoding;

/// Why a value could not be encoded or decoded.
pub type CodecError = Box<dyn std::error::Error + Send + Sync>;

/// How a program encodes its entries, votes and log ids. Use the codec of your redb store.
///
/// `raftlog` shows the entries of a codec of your own only as bytes, and converts them unchanged.
pub trait Codec: 'static {
    /// The log records this name, and refuses a codec with another.
    const NAME: &'static str;

    #[doc(hidden)]
    const ENCODING: Option<Encoding> = None;

    /// Encodes a value.
    ///
    /// # Errors
    /// If the codec cannot hold it.
    fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError>;

    /// Decodes a value.
    ///
    /// # Errors
    /// If the bytes are not such a value, or do not end with it.
    fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError>;
}

macro_rules! codec {
    (
        $(#[$attribute:meta])* $codec:ident, $name:literal, $encoding:ident,
        |$value:ident| $encode:expr, |$bytes:ident| $decode:expr
    ) => {
        #[cfg(feature = $name)]
        $(#[$attribute])*
        #[derive(Clone, Copy, Debug)]
        pub struct $codec;

        #[cfg(feature = $name)]
        impl Codec for $codec {
            const NAME: &'static str = $name;
            const ENCODING: Option<Encoding> = Some(Encoding::$encoding);

            fn encode<T: Serialize>($value: &T) -> Result<Vec<u8>, CodecError> {
                Ok($encode?)
            }

            fn decode<T: DeserializeOwned>($bytes: &[u8]) -> Result<T, CodecError> {
                let (value, rest_bytes): (T, usize) = $decode;
                match rest_bytes {
                    0 => Ok(value),
                    _ => Err(format!("{rest_bytes} bytes follow the value").into()),
                }
            }
        }
    };
}

codec!(
    /// `serde_json::to_vec`.
    Json,
    "json",
    Json,
    |value| serde_json::to_vec(value),
    |bytes| (serde_json::from_slice(bytes)?, 0)
);

codec!(
    /// `postcard::to_vec`.
    Postcard,
    "postcard",
    Postcard,
    |value| postcard::to_vec(value),
    |bytes| {
        let (value, rest) = postcard::take_from_bytes(bytes).map_err(postcard_error)?;
        (value, rest.len())
    }
);

/// postcard shows most errors only by the name of their variant.
#[cfg(feature = "postcard")]
fn postcard_error<P, F>(error: postcard::DeserializerError<P, F>) -> String {
    use postcard::{DecodeError, DeserializerError};

    match error {
        DeserializerError::Decode(DecodeError::Pop(_)) => {
            "the bytes end before the value".to_owned()
        }
        DeserializerError::Custom(error) => error.message().unwrap_or_default().to_owned(),
        other => format!("the bytes are not such a value in postcard: {other}"),
    }
}

codec!(
    /// `rmp_serde::to_vec`, which writes structs as arrays.
    Msgpack,
    "msgpack",
    Msgpack,
    |value| rmp_serde::to_vec(value),
    |bytes| (rmp_serde::from_slice(bytes)?, 0)
);

codec!(
    /// `rmp_serde::to_vec_named`, which writes structs as maps. It reads the logs of [`Msgpack`].
    MsgpackNamed,
    "msgpack",
    Msgpack,
    |value| rmp_serde::to_vec_named(value),
    |bytes| (rmp_serde::from_slice(bytes)?, 0)
);

codec!(
    /// `bincode::serialize` of bincode 1.
    Bincode,
    "bincode",
    Bincode,
    |value| bincode::serialize(value),
    |bytes| {
        use bincode::Options;
        (bincode::options().with_fixint_encoding().deserialize(bytes)?, 0)
    }
);

codec!(
    /// `bincode::serde::encode_to_vec` of bincode 2, with `config::standard()`.
    Bincode2,
    "bincode2",
    Bincode2,
    |value| bincode2::serde::encode_to_vec(value, bincode2::config::standard()),
    |bytes| {
        // Without a limit, bincode allocates whatever a length in another codec seems to say.
        let config = bincode2::config::standard().with_limit::<{ 1 << 31 }>();
        let (value, len) = bincode2::serde::decode_from_slice(bytes, config)?;
        (value, bytes.len() - len)
    }
);

#[cfg(all(test, feature = "postcard"))]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_postcard_names_its_cause() {
        let message = |bytes| match Postcard::decode::<Result<u64, u64>>(bytes) {
            Ok(value) => format!("{value:?}"),
            Err(error) => error.to_string(),
        };
        assert_eq!(message(&[0]), "the bytes end before the value");
        assert_eq!(message(&[7, 1]), "invalid value: integer `7`, expected `Ok` or `Err`");
    }
}
