//! What a name and a value say about whether the value is a secret. Files of requests, manifests and Compose files all
//! go by this.

/// The shortest value that is looked for within any text, and the shortest word.
pub const BYTES_MIN: usize = 6;
const WORD_BYTES_MIN: usize = 8;
/// The most digits in a row of a number that is harmless.
const DIGITS_MAX: usize = 10;
/// What the names of credentials contain, and how they end.
const CREDENTIAL_PARTS: &str = "password passwd passphrase secret";
const CREDENTIAL_ENDS: &str = "pass pwd pw token auth authorization cookie credential jwt csrf xsrf refresh apikey \
                               accesskey authkey privatekey masterkey";
/// How other names end that may be those of secrets.
const POSSIBLE_ENDS: &str = "key salt session sessionid sid signature";
/// The headers whose values say how a request is meant, and not who sends it.
const HARMLESS_HEADERS: &str = "accept cache-control content depth dnt expect host idempotency-key if origin overwrite \
                                pragma prefer priority range referer sec te upgrade-insecure-requests user-agent \
                                x-requested-with";

/// What the name of a header, a field or a variable says about its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Naming {
    /// Nothing.
    Ordinary,
    /// It may be a secret, but also the key of a record.
    Possible,
    /// It is a credential.
    Credential,
}

impl Naming {
    /// Case, punctuation and a plural make no difference.
    pub fn of(name: &str) -> Self {
        let name = name.replace(|c: char| !c.is_ascii_alphabetic(), "").to_ascii_lowercase();
        let singular = name.strip_suffix('s').unwrap_or(&name);
        let has_end = |ends: &str| ends.split(' ').any(|end| name.ends_with(end) || singular.ends_with(end));
        if name.ends_with("file") {
            Naming::Ordinary
        } else if has_end(CREDENTIAL_ENDS) || CREDENTIAL_PARTS.split(' ').any(|part| name.contains(part)) {
            Naming::Credential
        } else if has_end(POSSIBLE_ENDS) {
            Naming::Possible
        } else {
            Naming::Ordinary
        }
    }

    /// Whether a field with such a name has a secret in this value.
    pub fn hides(self, value: &str) -> bool {
        self == Naming::Credential || (self == Naming::Possible && is_token(value))
    }
}

/// Whether a fixed value of this header may be recorded. A name such as `accept` also stands for `accept-language`.
pub fn is_harmless_header(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let mut rests = HARMLESS_HEADERS.split(' ').filter_map(|start| name.strip_prefix(start));
    rests.any(|rest| rest.is_empty() || rest.starts_with('-'))
}

/// Whether a value would match other text: a few characters, a short word, or a number, size, day, time, version or address.
pub fn is_short(value: &str) -> bool {
    let number = value.trim_start_matches('v').trim_end_matches(char::is_alphabetic);
    let is_number = number.starts_with(|c: char| c.is_ascii_digit())
        && value.len() - number.len() <= "MiB".len()
        && number
            .split(['.', ':', '/', ','])
            .all(|digits| digits.len() <= DIGITS_MAX && digits.bytes().all(|byte| byte.is_ascii_digit()));
    let is_word = value.len() < WORD_BYTES_MIN && value.chars().all(char::is_alphabetic);
    let is_day = value.len() <= DIGITS_MAX && value.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
    is_number || is_word || is_day || value.len() < BYTES_MIN
}

/// Whether a value looks generated: it is one long word, with a digit or with several capitals among small letters.
pub fn is_token(value: &str) -> bool {
    let is_mixed = value.contains(char::is_lowercase) && value.matches(char::is_uppercase).count() > 2;
    value.len() >= WORD_BYTES_MIN
        && !is_short(value)
        && !value.contains(char::is_whitespace)
        && (is_mixed || value.contains(|c: char| c.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_known_in_every_spelling() {
        for (naming, names) in [
            (
                Naming::Credential,
                "user[password] PGPASS X-Api-Key api_keys accessToken password_hash X-Auth-Key",
            ),
            (Naming::Possible, "key Ocp-Apim-Subscription-Key X-Session-Id JSESSIONID connect.sid"),
            (Naming::Ordinary, "author PASSWORD_FILE token_type status keyword"),
        ] {
            for name in names.split(' ') {
                assert_eq!(Naming::of(name), naming, "{name}");
            }
        }
        assert!(Naming::Possible.hides("AIzaSy0d9f8g7h") && !Naming::Possible.hides("favourite-colour"));
        assert!(is_harmless_header("Accept-Language") && !is_harmless_header("Tenant"));
    }
}
