//! The case for a proposal, in the Markdown that its author wrote.
//!
//! Paragraphs, lists, tables, quotations, code, emphasis and links are rendered. HTML is shown as text, and images as
//! links, because they would be fetched from elsewhere. A link always shows its URL.

use maud::{Markup, PreEscaped, html};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::text::{escaped, escaped_lines, without_tabs};

/// Renders Markdown as HTML, escaping all of the author's text.
pub(crate) fn markdown(text: &str) -> Markup {
    let (mut out, mut targets) = (String::new(), Vec::new());
    let mut cell = "td";

    for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::TableHead) => {
                cell = "th";
                out += "<thead><tr>";
            }
            Event::End(TagEnd::TableHead) => {
                cell = "td";
                out += "</tr></thead>";
            }
            Event::Start(Tag::TableCell) => out += &format!("<{cell}>"),
            Event::End(TagEnd::TableCell) => out += &format!("</{cell}>"),
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                targets.push((out.len(), dest_url));
            }
            Event::End(TagEnd::Link | TagEnd::Image) => {
                if let Some((start, target)) = targets.pop() {
                    let words = out.split_off(start);
                    out += &link(&words, &target).into_string();
                }
            }
            Event::Start(Tag::List(Some(first))) => out += &format!("<ol start=\"{first}\">"),
            Event::Start(tag) => out += &element(tag.to_end(), ""),
            Event::End(tag) => out += &element(tag, "/"),
            Event::SoftBreak | Event::HardBreak => out += "<br>",
            Event::Rule => out += "<hr>",
            Event::Code(text) => {
                out += &html! { code { (escaped(&without_tabs(&text))) } }.into_string()
            }
            Event::Text(text) | Event::Html(text) | Event::InlineHtml(text) => {
                out += &html! { (escaped_lines(&text).join("\n")) }.into_string();
                // Keep the final line break, which separates the lines of a code block.
                if text.ends_with('\n') {
                    out.push('\n');
                }
            }
            _ => {}
        }
    }

    PreEscaped(out)
}

/// The words of a Markdown text on one line, for an excerpt. Headings are left out.
pub(crate) fn plain_text(text: &str) -> String {
    let mut out = String::new();
    let mut is_heading = false;
    for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Heading { .. }) => is_heading = true,
            Event::End(TagEnd::Heading(_)) => is_heading = false,
            _ if is_heading => {}
            Event::Text(text) | Event::Code(text) | Event::Html(text) | Event::InlineHtml(text) => {
                out += &text
            }
            Event::End(TagEnd::Emphasis | TagEnd::Strong | TagEnd::Link) => {}
            Event::End(_) | Event::SoftBreak | Event::HardBreak => out.push(' '),
            _ => {}
        }
    }
    Vec::from_iter(out.split_whitespace()).join(" ")
}

/// An element's opening tag, or its closing tag if `slash` is "/". Empty for elements that are shown as plain text.
fn element(tag: TagEnd, slash: &str) -> String {
    let name = match tag {
        TagEnd::Heading(_) if slash.is_empty() => "p class=\"heading\"",
        TagEnd::Paragraph | TagEnd::Heading(_) | TagEnd::HtmlBlock => "p",
        TagEnd::BlockQuote(_) => "blockquote",
        TagEnd::CodeBlock => "pre",
        TagEnd::List(true) => "ol",
        TagEnd::List(false) => "ul",
        TagEnd::Item => "li",
        TagEnd::Table => "table",
        TagEnd::TableRow => "tr",
        TagEnd::Emphasis => "em",
        TagEnd::Strong => "strong",
        _ => return String::new(),
    };
    format!("<{slash}{name}>")
}

/// A link that shows its own address.
pub(super) fn address(target: &str) -> Markup {
    link(&html! { (escaped(target)) }.into_string(), target)
}

/// Renders `words`, which are already HTML, followed by the target URL. Only HTTP and HTTPS URLs are clickable.
fn link(words: &str, target: &str) -> Markup {
    let shown = escaped(target);
    let is_web = ["https://", "http://"]
        .iter()
        .any(|it| target.starts_with(it));
    let says_it = words == html! { (shown) }.into_string();

    html! {
        @if !says_it { (PreEscaped(words)) " (" }
        @if is_web { a href=(target) rel="noreferrer" { (shown) } } @else { (shown) }
        @if !says_it { ")" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_but_the_authors_structure_becomes_markup() {
        for (text, expected) in [
            (
                "|a|b|\n|-|-|\n|1|<i>|",
                "<table><thead><tr><th>a</th><th>b</th></tr></thead><tr><td>1</td><td>&lt;i&gt;</td></tr></table>",
            ),
            ("one\ntwo", "<p>one<br>two</p>"),
            (
                "# A\n**b** *c* `<d>`",
                "<p class=\"heading\">A</p><p><strong>b</strong> <em>c</em> <code>&lt;d&gt;</code></p>",
            ),
            ("3. a\n4. b", "<ol start=\"3\"><li>a</li><li>b</li></ol>"),
            (
                "<script>x</script>",
                "<p>&lt;script&gt;x&lt;/script&gt;</p>",
            ),
            (
                "a <img src=x onerror=y> b",
                "<p>a &lt;img src=x onerror=y&gt; b</p>",
            ),
            (
                "[our site](https://evil.example/?a=\"b)",
                "<p>our site (<a href=\"https://evil.example/?a=&quot;b\" rel=\"noreferrer\">https://evil.example/?a=&quot;b</a>)</p>",
            ),
            ("[x](javascript:alert)", "<p>x (javascript:alert)</p>"),
            (
                "<https://a.example>",
                "<p><a href=\"https://a.example\" rel=\"noreferrer\">https://a.example</a></p>",
            ),
            (
                "![eyes](https://a.example/p.png)",
                "<p>eyes (<a href=\"https://a.example/p.png\" rel=\"noreferrer\">https://a.example/p.png</a>)</p>",
            ),
            ("\u{202e}back", "<p>\\u{202e}back</p>"),
            ("    a\n    b", "<pre>a\nb</pre>"),
            ("```\na\n\nb\n```", "<pre>a\n\nb\n</pre>"),
            ("&lt;b&gt;", "<p>&lt;b&gt;</p>"),
        ] {
            assert_eq!(markdown(text).into_string(), expected, "{text}");
        }
    }
}
