//! Reads each channel as its users do.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use scraper::{ElementRef, Html, Selector};
use serde_json::{Value, json};

use super::stories::{MODELS, readers_key};
use super::{Items, Kind};
use crate::harness::Place;
use crate::operations::run_now;
use crate::server::Server;
use crate::support::http::{Request, mock, response};
use crate::support::waiting::wait_for;

const YOURS: &str = "Waiting for your vote";

#[derive(Default)]
pub struct Reading {
    pub items: Items,
    /// Each vote's warnings, or the text that has to contain them.
    pub warnings: BTreeMap<String, Vec<String>>,
    pub own_votes: BTreeSet<String>,
    /// The votes that the reader's approval would pass at once.
    pub decides: BTreeSet<String>,
    /// The models whose open stops it shows, in place of their votes.
    pub stops: Vec<String>,
}

impl Reading {
    fn add(&mut self, id: &str, kind: Kind, texts: Vec<String>) {
        self.items.insert(id[..8].to_owned(), kind);
        if matches!(kind, Kind::Vote | Kind::Leftover) {
            self.warnings.insert(id[..8].to_owned(), texts);
        }
    }

    fn add_notice(&mut self, notice: &Value) {
        let kind = match notice["topic"].as_str().unwrap() {
            "vote_open" => Kind::Vote,
            "grant_expiring" | "grant_expired" if notice["is_spare"] == true => Kind::SpareEnd,
            "grant_expiring" | "grant_expired" => Kind::End,
            _ => return,
        };
        let detail = notice["detail"].as_str().unwrap().to_owned();
        self.add(notice["proposal_id"].as_str().unwrap(), kind, vec![detail]);
    }
}

/// What a list has, by its heading. An unknown heading fails, so that a rewording can't turn a comparison off.
fn kind_under(heading: &str) -> Option<Kind> {
    match heading {
        YOURS | "Open votes" | "Other open votes" | "A colleague objects to what you approved" => {
            Some(Kind::Vote)
        }
        "Still open after a lift" => Some(Kind::Leftover),
        "Expiring soon" | "Expired" | "To prepare" => Some(Kind::End),
        "Other versions" => Some(Kind::SpareEnd),
        "Needs attention"
        | "Frozen"
        | "Revoked"
        | "To propose again"
        | "Stops across the group"
        | "Waiting"
        | "Recently decided"
        | "Since you last looked"
        | "One vote undoes another" => None,
        other => panic!("unknown heading {other:?}"),
    }
}

fn select<'a>(element: ElementRef<'a>, selector: &str) -> Vec<ElementRef<'a>> {
    element
        .select(&Selector::parse(selector).unwrap())
        .collect()
}

fn texts(element: ElementRef<'_>, selector: &str) -> Vec<String> {
    let found = select(element, selector).into_iter();
    found.map(|it| it.text().collect()).collect()
}

/// The short id in a row's first link.
fn id_of(row: ElementRef<'_>) -> String {
    let link = select(row, "a.name")[0].attr("href").unwrap();
    link.rsplit(['/', '=']).next().unwrap()[..8].to_owned()
}

/// The options of a server that saves its latest email in the file `letter`, and each one in a file `sent.*`.
pub fn mail_options(place: &Place) -> String {
    let program = place.path("sendmail");
    fs::write(
        &program,
        "#!/bin/sh\n/bin/cat > part.$$ && /bin/ln part.$$ sent.$$ && /bin/mv part.$$ letter\n",
    )
    .unwrap();
    fs::set_permissions(&program, Permissions::from_mode(0o755)).unwrap();
    format!("--mail board@example.org --sendmail {}", program.display())
}

pub struct Reader {
    server: Server,
    place: Place,
    posts: Arc<Mutex<Vec<Value>>>,
}

impl Reader {
    pub fn start(place: Place) -> Self {
        let posts = Arc::<Mutex<Vec<Value>>>::default();
        let received = Arc::clone(&posts);
        let url = mock(move |request, client| {
            let (_, body) = request.split_once("\r\n\r\n").unwrap();
            received
                .lock()
                .unwrap()
                .push(serde_json::from_str(body).unwrap());
            client.write_all(&response(200, "")).unwrap();
        });

        // A new receiver would get only the notices that arise later. The made-up key is dropped after the first round.
        let entries = run_now(&place, "verify --json").exits(0).json()["entries"].clone();
        let cursor = json!({"url": url, "entry": entries, "notices": ["none"]});
        place.file("althing-ledger/webhook.json", cursor.to_string());

        let mail = mail_options(&place);
        let options = format!("--sign-as member-0 --webhook {url} --webhook-notices {mail}");
        Self {
            server: Server::start(&place, &options),
            place,
            posts,
        }
    }

    fn get(&self, path: &str) -> String {
        let (status, body) = self.server.get(path);
        assert_eq!(status, 200, "{path}: {body}");
        body
    }

    /// Logs in with the reader's key, as a browser does, and returns the cookie.
    fn log_in(&self) -> String {
        let post = |path: &str, body: Value| {
            self.server
                .ask(&format!("POST {path}"), None, &body.to_string())
                .is(200)
        };
        let challenge = post("/login/challenge", json!({})).json()["challenge"].take();
        let message = format!("althing/browser-login/v1\n{}", challenge.as_str().unwrap());
        let key = readers_key();
        let signature = key.sign_message(message.as_bytes()).unwrap();
        let login = post(
            "/login/key",
            json!({"challenge": challenge, "key": key.public_key(), "signature": signature}),
        );
        let cookie = login.header("set-cookie").unwrap();
        cookie.split(';').next().unwrap().to_owned()
    }

    fn side_file(&self, name: &str) -> Option<Value> {
        let text = fs::read_to_string(self.place.path("althing-ledger").join(name)).ok()?;
        serde_json::from_str(&text).ok()
    }

    pub fn terminal(&self) -> Reading {
        let screen = run_now(&self.place, "status --as member-0").exits(0).stdout;
        // A long count moves its command to the next line.
        let screen = screen.replace(":\nalthing status", ": althing status");
        let mut found = Reading::default();
        for line in screen
            .lines()
            .filter(|line| line.starts_with("  ! ") && line.contains(" want"))
        {
            let model = MODELS.into_iter().find(|model| line.contains(model));
            found.stops.push(model.unwrap().to_owned());
        }
        let (counts, lists): (Vec<_>, Vec<_>) = screen
            .lines()
            .partition(|line| line.contains("other version"));
        for line in counts {
            self.add_counted(line, &mut found);
        }
        let lists = lists.join("\n");
        for list in lists.split("\n\n").skip(1).map(str::trim) {
            if list.is_empty() {
                continue;
            }
            let (heading, body) = list.split_once('\n').unwrap();
            let Some(kind) = kind_under(heading) else {
                continue;
            };

            let mut id = "";
            for line in body.lines() {
                if line[2..].chars().take(8).all(|c| c.is_ascii_hexdigit()) {
                    id = &line[2..10];
                    found.add(id, kind, Vec::new());
                    found
                        .own_votes
                        .extend((heading == YOURS).then(|| id.to_owned()));
                } else if line.trim_start().starts_with("! ") {
                    found.warnings.get_mut(id).unwrap().push(line.to_owned());
                }
            }
        }

        for id in found.own_votes.clone() {
            let plan = run_now(&self.place, &format!("vote {id} approve --dry-run --json"));
            if plan.code == 0
                && plan.json()["plan"]["steps"][0]["prospect"]["outcome"] == "decides-now"
            {
                found.decides.insert(id);
            }
        }
        found
    }

    /// Adds the spare ends that a line only counts. They are those on *Today* that its command shows.
    fn add_counted(&self, line: &str, found: &mut Reading) {
        let (counts, command) = line.split_once(": althing ").expect(line);
        let shown = run_now(&self.place, command).exits(0).stdout;
        let mut ids = self.today().items;
        ids.retain(|id, kind| *kind == Kind::SpareEnd && shown.contains(id));

        let numbers = counts.split(' ').filter_map(|it| it.parse::<usize>().ok());
        assert_eq!(numbers.sum::<usize>(), ids.len(), "{line}\n{shown}");
        found.items.extend(ids);
    }

    pub fn today(&self) -> Reading {
        let page = Html::parse_document(&self.get("/"));
        let mut found = Reading::default();
        for link in select(page.root_element(), "[data-topic=stop] a.name") {
            let (_, rest) = link.attr("href").unwrap().split_once("urn:model:").unwrap();
            found.stops.push(rest.split('&').next().unwrap().to_owned());
        }
        let mut kind = None;
        for part in select(page.root_element(), ".today > div > *") {
            if let [heading] = &texts(part, ":scope > h3")[..] {
                kind = kind_under(heading);
            } else if part.attr("id") == Some("other-versions") {
                kind = Some(Kind::SpareEnd);
            }
            for row in select(part, "article.decision, li.row") {
                if let Some(kind) = kind {
                    found.add(&id_of(row), kind, texts(row, ".consequence"));
                }
            }
        }
        found
    }

    pub fn decides_on_today(&self) -> BTreeSet<String> {
        let page = Html::parse_document(&self.get("/"));
        let rows = select(page.root_element(), "article.decision").into_iter();
        let rows = rows.filter(|row| !select(*row, ".standing small strong").is_empty());
        rows.map(id_of).collect()
    }

    /// Whether *Review all* would approve each of its votes in bulk.
    pub fn review(&self) -> BTreeMap<String, bool> {
        let request = Request::unchunked("GET /review").header("cookie", &self.log_in());
        let page = Html::parse_document(&request.send(&self.server.address).is(200).text());
        let cards = select(page.root_element(), "article.waiting").into_iter();
        cards
            .map(|card| (id_of(card), card.attr("data-bulk").is_some()))
            .collect()
    }

    pub fn feed(&self) -> Reading {
        // An HTML parser reads this XML well enough, apart from the element `title`.
        let feed = Html::parse_document(&self.get("/feed.atom").replace("title>", "h1>"));
        let mut found = Reading::default();
        for entry in select(feed.root_element(), "entry") {
            let title = texts(entry, "h1").concat();
            if let Some(kind) = kind_under(title.split(": ").next().unwrap()) {
                let id = texts(entry, "id").concat();
                found.add(
                    id.rsplit(':').next().unwrap(),
                    kind,
                    texts(entry, "summary"),
                );
            }
        }
        found
    }

    fn status(&self) -> Value {
        run_now(&self.place, "status --as member-0 --json")
            .exits(0)
            .json()
    }

    /// The open votes to stop these models. Programs still get a notice for each vote behind an open stop.
    pub fn votes_to_stop(&self, models: &[String]) -> BTreeSet<String> {
        let list = run_now(&self.place, "proposal list --json").exits(0).json();
        let mut ids = BTreeSet::new();
        for vote in list["proposals"].as_array().unwrap() {
            let is_stop = vote["kind"] == "revoke-model" || vote["kind"] == "emergency-freeze";
            let subject = vote["subject"].as_str().unwrap();
            let is_about = models.iter().any(|model| subject.ends_with(model));
            if vote["status"] == "open" && is_stop && is_about {
                ids.insert(vote["proposal_id"].as_str().unwrap()[..8].to_owned());
            }
        }
        ids
    }

    pub fn json(&self) -> Reading {
        let mut found = Reading::default();
        for notice in self.status()["notices"].as_array().unwrap() {
            found.add_notice(notice);
        }
        found
    }

    /// The items of `attention`. It has no ids, so the ends come from their gauge, and the votes by their headlines.
    pub fn attention(&self) -> Items {
        let status = self.status();
        let attention = status["attention"].as_array().unwrap();
        let mut sentences =
            Vec::from_iter(attention.iter().map(|it| it["sentence"].as_str().unwrap()));
        let metrics = self.get("/metrics");

        let mut found = Reading::default();
        for notice in status["notices"].as_array().unwrap() {
            // These repeat the headline of the vote that they are about.
            if notice["topic"] == "objection" || notice["topic"] == "vote_reminder" {
                continue;
            }
            let headline = notice["headline"].as_str().unwrap().trim_end_matches('.');
            let position = sentences
                .iter()
                .position(|it| it.trim_end_matches('.') == headline);
            let id = &notice["proposal_id"].as_str().unwrap()[..8];
            if notice["topic"] == "grant_expiring" {
                assert_eq!(
                    position.is_some(),
                    metrics.contains(&format!("grant=\"{id}\""))
                );
            }
            if let Some(position) = position {
                sentences.remove(position);
                found.add_notice(notice);
            }
        }
        found.items
    }

    pub fn webhook(&self) -> Reading {
        wait_for("the webhook's first round", || {
            let keys = self.side_file("webhook.json")?["notices"].take();
            (!keys.as_array()?.contains(&json!("none"))).then_some(())
        });
        let mut found = Reading::default();
        for post in self.posts.lock().unwrap().iter() {
            if let Some(notice) = post["data"].get("notice") {
                found.add_notice(notice);
            }
        }
        found
    }

    /// An email names no ids, so they come from the keys under which the server remembers its items.
    pub fn mail(&self) -> Reading {
        let keys: Vec<String> = wait_for("the first round of mail", || {
            serde_json::from_value(self.side_file("mail.json")?).ok()
        });
        // A waiting stop has a mail of its own.
        let mut text = String::new();
        for file in fs::read_dir(self.place.path("")).unwrap() {
            let file = file.unwrap();
            if file.file_name().to_string_lossy().starts_with("sent.") {
                let letter = fs::read_to_string(file.path()).unwrap().replace('\r', "");
                let body = letter.split_once("\n\n").unwrap().1.replace('\n', "");
                text += &String::from_utf8(BASE64.decode(body).unwrap()).unwrap();
            }
        }

        // A freeze's key has the same form as a grant's.
        let freezes = self.status()["freezes"].to_string();
        let mut found = Reading::default();
        for key in keys {
            match key.split_once(':').unwrap() {
                ("until", id) => found.add(id, Kind::Vote, vec![text.clone()]),
                ("ends" | "expired", id) if !freezes.contains(&id[..8]) => {
                    found.add(id, Kind::End, Vec::new())
                }
                _ => {}
            }
        }
        found
    }
}
