//! Reads a PEM file as Go's `encoding/pem` does, which skips other text and broken blocks.

use data_encoding::BASE64_MIME_PERMISSIVE;

/// A block of a PEM file.
pub(super) struct Pem {
    /// Its type, such as `CERTIFICATE`.
    pub label: String,
    headers: Vec<(String, String)>,
    pub bytes: Vec<u8>,
}

impl Pem {
    /// The first block.
    pub fn read(file: &[u8]) -> Option<Pem> {
        Pem::find(file, "")
    }

    /// The first block whose label ends with `ending`.
    pub fn find(file: &[u8], ending: &str) -> Option<Pem> {
        let text = String::from_utf8_lossy(file);
        let mut blocks = text.split("-----BEGIN ").skip(1).filter_map(Pem::parse);
        blocks.find(|block| block.label.ends_with(ending))
    }

    /// `text` begins with the label.
    fn parse(text: &str) -> Option<Pem> {
        let (begin, rest) = text.split_once('\n')?;
        let (content, end) = rest.split_once("\n-----END ")?;
        let label = begin.trim_end().strip_suffix("-----")?.to_owned();
        let is_closed = end.lines().next()?.trim_end() == begin.trim_end();
        let headers = content.lines().map_while(|line| line.split_once(':'));
        let headers: Vec<_> =
            headers.map(|(name, value)| (name.to_owned(), value.trim().to_owned())).collect();
        let body = content.lines().skip(headers.len());
        let body: String = body.flat_map(str::split_ascii_whitespace).collect();
        let bytes = BASE64_MIME_PERMISSIVE.decode(body.as_bytes()).ok()?;
        (is_closed && !bytes.is_empty()).then_some(Pem { label, headers, bytes })
    }

    pub fn header(&self, wanted: &str) -> Option<&str> {
        self.headers.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.as_str())
    }
}
