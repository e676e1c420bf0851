//! Takes compact JSON apart. Values remain JSON text, so strings keep their quotes.

/// Returns the elements of an array, or the `"name":value` pairs of an object.
pub fn items(text: &str) -> Vec<&str> {
    let inner = &text[1..text.len() - 1];
    let mut items = Vec::new();
    let mut start = 0;
    let mut depth = 0;
    let mut is_in_string = false;
    let mut is_escaped = false;
    for (index, byte) in inner.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_in_string = !is_in_string,
            _ if is_in_string => {}
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            b',' if depth == 0 => {
                items.push(&inner[start..index]);
                start = index + 1;
            }
            _ => {}
        }
    }
    if !inner.is_empty() {
        items.push(&inner[start..]);
    }
    items
}

/// Returns the names and values of an object. No name may contain a colon.
pub fn pairs(object: &str) -> impl Iterator<Item = (&str, &str)> {
    items(object).into_iter().map(|pair| pair.split_once(':').unwrap())
}

/// Returns a field of an object, or `null`.
pub fn field<'a>(object: &'a str, name: &str) -> &'a str {
    pairs(object).find(|(key, _)| unquoted(key) == name).map_or("null", |(_, value)| value)
}

pub fn unquoted(string: &str) -> &str {
    string.trim_matches('"')
}

pub fn array(elements: &[String]) -> String {
    format!("[{}]", elements.join(","))
}
