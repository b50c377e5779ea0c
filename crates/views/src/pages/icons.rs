//! The icons. They are part of the markup, so that a page in one file needs no images.

use maud::{Markup, PreEscaped, Render, html};

/// A small decorative picture, shown next to words that say the same thing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Icon {
    Approve,
    Calendar,
    Chevron,
    Clock,
    Comment,
    Continue,
    Document,
    Download,
    Freeze,
    HalfDone,
    Limit,
    Mail,
    Missing,
    Passed,
    Person,
    Plus,
    Rejected,
    Renew,
    Running,
    Search,
    Stop,
    Stopped,
    Upload,
    Warning,
}

impl Icon {
    const fn shapes(self) -> &'static str {
        match self {
            Self::Approve => r#"<path d="m3.5 8.5 3 3 6-7"/>"#,
            Self::Calendar => {
                r#"<path d="M2.5 3.7h11v9.8h-11zM2.5 6.8h11M5.5 2.2v2.5m5-2.5v2.5"/>"#
            }
            Self::Chevron => r#"<path d="m6.2 4 4 4-4 4"/>"#,
            Self::Clock => r#"<circle cx="8" cy="8" r="6.25"/><path d="M8 4.7V8l2.2 1.4"/>"#,
            Self::Comment => r#"<path d="M2.5 3h11v8H7.5l-3 2.5V11h-2z"/>"#,
            Self::Continue => r#"<path d="M3 8h10M9.2 4.2 13 8l-3.8 3.8"/>"#,
            Self::Document => r#"<path d="M3.7 2h5.6l3 3v9H3.7zM6 8.5h4M6 11h2.5"/>"#,
            Self::Download => r#"<path d="M8 2.5v7.7M4.8 7.2 8 10.4l3.2-3.2M3 13.3h10"/>"#,
            Self::Freeze => r#"<path d="M5.8 4v8m4.4-8v8"/>"#,
            Self::HalfDone => {
                r#"<circle cx="8" cy="8" r="6.25"/><path class="solid" d="M8 4.5a3.5 3.5 0 0 1 0 7z"/>"#
            }
            Self::Limit => r#"<path d="M2.8 4.5h10.4M4.8 8h6.4m-4.4 3.5h2.4"/>"#,
            Self::Mail => r#"<path d="M2 3.7h12v8.8H2zM2.3 4.2 8 8.7l5.7-4.5"/>"#,
            Self::Missing => r#"<circle cx="8" cy="8" r="6.25" stroke-dasharray="2 2.9"/>"#,
            Self::Passed => {
                r#"<circle cx="8" cy="8" r="6.25"/><path d="m5.4 8.2 1.8 1.8 3.4-3.9"/>"#
            }
            Self::Person => {
                r#"<circle cx="8" cy="5.4" r="2.5"/><path d="M3.2 13.4c.6-2.2 2.4-3.3 4.8-3.3s4.2 1.1 4.8 3.3"/>"#
            }
            Self::Plus => r#"<path d="M8 3.5v9M3.5 8h9"/>"#,
            Self::Rejected => r#"<circle cx="8" cy="8" r="6.25"/><path d="m6 6 4 4m0-4-4 4"/>"#,
            Self::Renew => r#"<path d="M13.2 9A5.3 5.3 0 1 1 12 4.5l1.2 1.4m.1-3.3v3.4H9.9"/>"#,
            Self::Running => r#"<path d="M1.5 8.3h2.8l2-4.8 3.3 9 2-4.2h2.9"/>"#,
            Self::Search => r#"<circle cx="7" cy="7" r="4.5"/><path d="m10.5 10.5 3 3"/>"#,
            Self::Stop => r#"<path d="M5.5 1.8h5l3.7 3.7v5l-3.7 3.7h-5l-3.7-3.7v-5zM5.5 8h5"/>"#,
            Self::Stopped => {
                r#"<circle cx="8" cy="8" r="6.25"/><path class="solid" d="M5.75 5.75h4.5v4.5h-4.5z"/>"#
            }
            Self::Upload => r#"<path d="M8 10.4V2.7M4.8 5.7 8 2.5l3.2 3.2M3 13.3h10"/>"#,
            Self::Warning => r#"<path d="M8 2.2 14.3 13.3H1.7zM8 6.6v2.8m0 1.9v.01"/>"#,
        }
    }
}

impl Render for Icon {
    fn render(&self) -> Markup {
        html! { svg.icon viewBox="0 0 16 16" aria-hidden="true" { (PreEscaped(self.shapes())) } }
    }
}

/// Althing's mark, which precedes the group's name.
pub(super) fn logo() -> Markup {
    html! {
        svg.logo width="22" height="22" viewBox="0 0 32 32" aria-hidden="true" {
            rect width="32" height="32" rx="8" fill="#15537d" {}
            path d="M16 7.5 8 24.5M16 7.5l8 17M11.3 18.5h9.4" fill="none" stroke="#fff" stroke-width="2.6" stroke-linecap="round" {}
        }
    }
}
