//! Breaks text into lines that fit a terminal.

/// Breaks `text` at spaces into lines of at most `width` columns. Words are never broken, so a
/// longer word makes its line too long. If `width` is `None`, the text stays on one line.
pub(crate) fn wrap(text: &str, width: Option<usize>) -> Vec<String> {
    let Some(width) = width else { return vec![text.to_owned()] };
    textwrap::wrap(text, between_words(width)).into_iter().map(Into::into).collect()
}

/// Paths and flags must stay whole, also where they have a hyphen.
pub(super) fn between_words(width: usize) -> textwrap::Options<'static> {
    textwrap::Options::new(width)
        .break_words(false)
        .word_separator(textwrap::WordSeparator::AsciiSpace)
        .word_splitter(textwrap::WordSplitter::NoHyphenation)
}
