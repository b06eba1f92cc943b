//! Markdown as HTML, as far as the manual uses it.

use maud::html;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

fn parse(markdown: &str) -> Parser<'_> {
    Parser::new_ext(markdown, Options::ENABLE_TABLES | Options::ENABLE_TASKLISTS)
}

/// Returns the addresses of a page's links and images.
pub(super) fn links(markdown: &str) -> impl Iterator<Item = String> {
    parse(markdown).filter_map(|event| match event {
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
            Some(dest_url.into_string())
        }
        _ => None,
    })
}

/// Returns a page as HTML. `address` rewrites the address of each link and image.
pub(super) fn render(markdown: &str, address: impl Fn(&str) -> String) -> String {
    let events: Vec<_> = parse(markdown).collect();
    let mut events = events.iter();
    let mut page = String::new();
    // The names of the elements that are open.
    let mut open: Vec<String> = Vec::new();

    while let Some(event) = events.next() {
        let html = match event {
            Event::Start(Tag::Image { dest_url, .. }) => {
                let alt = text_until(TagEnd::Image, &mut events);
                html! { img src=(address(dest_url)) alt=(alt); }.into_string()
            }
            Event::Start(tag) => {
                let attribute = match tag {
                    Tag::Link { dest_url, .. } => Some(("href", address(dest_url))),
                    Tag::List(Some(first)) => Some(("start", first.to_string())),
                    Tag::Heading { .. } => {
                        let title = text_until(tag.to_end(), &mut events.clone());
                        Some(("id", slug(&title)))
                    }
                    _ => None,
                };
                let attribute = attribute
                    .map_or_default(|(name, value)| format!(" {name}=\"{}\"", escaped(&value)));

                let name = element(tag, open.last().map(String::as_str));
                let start = format!("<{name}{attribute}>");
                open.push(name);
                start
            }
            Event::End(_) => format!("</{}>", open.pop().unwrap_or_default()),
            Event::Text(code) if open.last().is_some_and(|name| name == "pre") => {
                html! { code { (code) } }.into_string()
            }
            Event::Text(text) => escaped(text),
            Event::Code(code) => html! { code { (code) } }.into_string(),
            Event::Html(html) | Event::InlineHtml(html) => html.to_string(),
            Event::TaskListMarker(is_done) => {
                html! { input type="checkbox" checked[*is_done]; }.into_string()
            }
            Event::HardBreak => "<br>".to_owned(),
            Event::Rule => "<hr>".to_owned(),
            _ => "\n".to_owned(),
        };
        page.push_str(&html);
    }
    page
}

/// Returns the name of a tag's element.
fn element(tag: &Tag<'_>, parent: Option<&str>) -> String {
    let name = match tag {
        Tag::Heading { level, .. } => return level.to_string(),
        Tag::Paragraph => "p",
        Tag::BlockQuote(_) => "blockquote",
        Tag::CodeBlock(_) => "pre",
        Tag::List(Some(_)) => "ol",
        Tag::List(None) => "ul",
        Tag::Item => "li",
        Tag::Table(_) => "table",
        Tag::TableHead => "thead",
        Tag::TableRow => "tr",
        Tag::TableCell if parent == Some("thead") => "th",
        Tag::TableCell => "td",
        Tag::Emphasis => "em",
        Tag::Strong => "strong",
        Tag::Link { .. } => "a",
        _ => "div",
    };
    name.to_owned()
}

/// Takes the events up to `end`, and returns their text.
fn text_until<'a>(end: TagEnd, events: &mut impl Iterator<Item = &'a Event<'a>>) -> String {
    events
        .take_while(|event| **event != Event::End(end))
        .filter_map(|event| match event {
            Event::Text(text) | Event::Code(text) => Some(&**text),
            _ => None,
        })
        .collect()
}

/// Returns the name of a heading in a link, as code hosts make it.
fn slug(title: &str) -> String {
    let mut slug = title.to_lowercase().replace(' ', "-");
    slug.retain(|letter| letter.is_alphanumeric() || letter == '-' || letter == '_');
    slug
}

fn escaped(text: &str) -> String {
    html! { (text) }.into_string()
}
