//! Names of earlier releases.

use crate::{Judged, Operations, Style, page};

/// The report as HTML.
#[deprecated(note = "use `page`")]
pub fn html(judged: &Judged<'_>) -> String {
    page(judged, &Operations::of(judged.history))
}

#[expect(non_upper_case_globals, reason = "these were variants of an enum")]
impl Style {
    /// No colours.
    #[deprecated(note = "use `Style::default()`")]
    pub const Plain: Style = Style { colours: false, width: None };
    /// ANSI colours.
    #[deprecated(note = "set the field `colours`")]
    pub const Colour: Style = Style { colours: true, width: None };
}
