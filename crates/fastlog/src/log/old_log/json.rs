//! Finds values in JSON text. A JSON library would add several packages to every program.

/// The value at a `path` of names and positions, such as `vote.0`. A string is returned without its
/// quotes, and with its escapes.
pub(super) fn find<'t>(text: &'t str, path: &str) -> Option<&'t str> {
    let mut value = text.trim();
    for step in path.split('.').filter(|step| !step.is_empty()) {
        let items = items(value);
        value = if value.starts_with('[') {
            *items.get(step.parse::<usize>().ok()?)?
        } else {
            let name = format!("\"{step}\"");
            let rest = items.into_iter().find_map(|item| item.strip_prefix(name.as_str()))?;
            rest.trim_start().strip_prefix(':')?.trim_start()
        };
    }
    Some(value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value))
}

/// The elements of an array, or the members of an object with their names.
pub(super) fn items(text: &str) -> Vec<&str> {
    let inner = text.strip_prefix(['[', '{']).and_then(|rest| rest.strip_suffix([']', '}']));
    let mut depth = 0_usize;
    let mut is_in_string = false;
    let mut is_escaped = false;
    let is_separator = |character: char| {
        match character {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => is_in_string = !is_in_string,
            _ if is_in_string => {}
            '[' | '{' => depth += 1,
            ']' | '}' => depth = depth.saturating_sub(1),
            ',' => return depth == 0,
            _ => {}
        }
        false
    };
    inner.unwrap_or("").split(is_separator).map(str::trim).filter(|item| !item.is_empty()).collect()
}
