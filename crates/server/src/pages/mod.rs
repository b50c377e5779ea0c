//! The HTML pages.
//!
//! Pages are not an API, so they are left out of the OpenAPI description. A page links to the API route that returns
//! its data as JSON, if there is one.

mod content;
mod copy;
mod departures;
pub(crate) mod drafts;
pub(crate) mod errors;
mod forms;
pub(crate) mod founders;
mod hosting;
mod import;
pub(crate) mod inventory;
mod join;
mod key_login;
mod login;
mod members;
mod planning;
mod proposing;
mod report;
mod requests;
mod running;
mod spent;
mod stop;
mod switch_off;
mod system;
mod today;
mod uploads;
mod voting;

use std::ops::Deref;
use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::extract::{DefaultBodyLimit, Path};
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodRouter;

use crate::auth::access::TokenScope;
use crate::codes;
use crate::error::HttpError;
use crate::http::methods::{get, post};
use crate::http::parameters::{Parameters, Posted};
use crate::http::routes::{gated, other_method};
use crate::service::{Asker, Service};
use althing::ledger::LedgerView;
use althing::storage::LedgerFiles;
use althing::{Digest, NodeId, ProposalId};
use althing_app::Access;
use althing_app::situation::Situation;
use althing_app::status::PendingStop;
use althing_views::model::stopped_work::WorkInUse;
use althing_views::pages::signing::{ServerSigner, Signing};
use althing_views::pages::{
    self, ICON, LedgerHeading, Markup, NavItem, PageShell, Reader, SERVED_SCRIPT, STYLE,
};

pub(crate) use forms::FormResults;
pub(crate) use login::LoginCookies;

/// The paths of the stylesheet, script and icon. Each contains a hash of the contents, so browsers can cache it
/// indefinitely.
fn assets() -> [&'static str; 3] {
    static PATHS: LazyLock<[String; 3]> = LazyLock::new(|| {
        [
            ("page.css", STYLE),
            ("page.js", SERVED_SCRIPT),
            ("icon.svg", ICON),
        ]
        .map(|(name, text)| format!("/assets/{}/{name}", Digest::of(text.as_bytes()).short()))
    });
    PATHS.each_ref().map(String::as_str)
}

/// The data that a page is rendered from.
#[derive(Clone, Copy)]
struct PageSource<'a> {
    asker: &'a Asker,
    files: &'a LedgerFiles,
    view: &'a LedgerView,
    situation: &'a Situation<'a>,
    signer: Option<ServerSigner>,
    /// The member that the reader votes as, if the login says so.
    member: Option<NodeId>,
    /// Freezes and revocations with statements that the ledger does not show.
    pending_stops: &'a [PendingStop],
}

impl<'a> Deref for PageSource<'a> {
    type Target = Situation<'a>;

    fn deref(&self) -> &Situation<'a> {
        self.situation
    }
}

impl PageSource<'_> {
    /// The source for a page on which only a stop is signed. There, the scope `stop` is enough to sign for the server's
    /// member.
    fn for_stop(mut self) -> Self {
        if let Some(signer) = &mut self.signer
            && self.asker.client.may_stop
        {
            signer.is_reader = true;
            self.member = Some(signer.node);
        }
        self
    }

    /// As the client's access, but a member who is logged in sees what members are mailed.
    fn access(&self) -> Access {
        match self.asker.access() {
            Access::Foreign if self.asker.client.person.member.is_some() => Access::Member,
            access => access,
        }
    }

    fn visible_work(&self) -> impl WorkInUse {
        self.work_in_use(self.access())
    }

    /// The progress of a freeze or revocation, if it has statements that the ledger does not show yet.
    fn unrecorded(&self, proposal: ProposalId) -> Option<String> {
        let mut stops = self.pending_stops.iter();
        let stop = stops.find(|stop| stop.progress.proposal == proposal)?;
        Some(stop.outlook(&self.names))
    }

    fn is_secretary(&self) -> bool {
        self.member.is_none() && self.asker.client.person.secretary.is_some()
    }

    /// How this reader can sign statements.
    fn signing(&self) -> Signing {
        Signing::new(&self.state, self.signer)
            .with_names(&self.names)
            .for_member(self.member, &self.names)
            .for_secretary(self.is_secretary())
    }

    fn require_member(&self) -> Result<NodeId, HttpError> {
        self.member
            .map_or_else(|| key_login::member(self.asker), Ok)
    }
}

/// A page's own content, without the shared navigation and footer.
struct PageContent {
    title: String,
    item: NavItem,
    /// The URL of this page's data as JSON.
    twin: Option<String>,
    body: Markup,
    /// Whether the body lays out its own title, such as with buttons beside it.
    has_own_title: bool,
}

impl PageContent {
    fn of(item: NavItem, twin: impl Into<String>, body: Markup) -> Self {
        Self {
            twin: Some(twin.into()),
            ..Self::titled(item.title(), item, body)
        }
    }

    fn titled(title: impl Into<String>, item: NavItem, body: Markup) -> Self {
        Self {
            title: title.into(),
            item,
            twin: None,
            body,
            has_own_title: false,
        }
    }

    fn with_own_title(self) -> Self {
        Self {
            has_own_title: true,
            ..self
        }
    }
}

type Content = Result<PageContent, HttpError>;

type MakePage = fn(&PageSource<'_>, &mut Parameters) -> Content;

/// The pages' routes. Reading a page needs the same permission as reading through the API.
pub(crate) fn router(service: &Arc<Service>) -> Router<Arc<Service>> {
    let read = |handler| gated(service, TokenScope::Read, handler);
    let sign = |handler| gated(service, TokenScope::Sign, handler);
    let on_call = |handler| gated(service, TokenScope::Stop, handler);
    let page = |make: MakePage| {
        read(get(move |asker: Asker, parameters: Parameters| {
            show(asker, parameters, make)
        }))
    };
    let form = |handle: forms::HandleForm| {
        read(post(
            move |asker: Asker, headers: HeaderMap, fields: Posted| {
                forms::answer(asker, headers, fields, handle)
            },
        ))
    };
    // Only for a form that changes nothing, because a reload posts it again.
    let preview = |make: MakePage| {
        read(post(move |asker: Asker, Posted(parameters): Posted| {
            show(asker, parameters, make)
        }))
    };

    // After a login, or when it restores a tab, a browser requests a form's POST route with GET. Redirect it to a page.
    let back = |path: &'static str| get(async move || login::see(path));
    let decision = |asker: Asker, Path(id): Path<String>, parameters: Parameters| {
        show(asker, parameters.with("id", id), voting::decision)
    };
    let draft = |asker: Asker, Path(id): Path<String>, parameters: Parameters| {
        show(asker, parameters.with("id", id), drafts::page)
    };
    let withdrawal = |asker: Asker, Path(id): Path<String>, parameters: Parameters| {
        show(asker, parameters.with("id", id), voting::withdrawal)
    };

    let one_key = DefaultBodyLimit::max(16 << 10);
    let submit = |handler| gated(service, TokenScope::Submit, handler);

    let pages = Router::new()
        .route("/", page(today::page))
        .route("/timeline", page(content::timeline))
        .route("/proposals", page(content::proposals))
        .route(
            "/proposals/{id}",
            read(get(decision)).merge(on_call(post(voting::sign_one))),
        )
        .route("/proposals/{id}/again", sign(post(proposing::sign_again)))
        .route(
            "/review",
            page(voting::review).merge(sign(post(voting::sign_several))),
        )
        .route(
            "/proposals/{id}/withdraw",
            read(get(withdrawal)).merge(sign(post(voting::sign_withdrawal))),
        )
        .route(
            "/proposals/{id}/switched-off",
            read(post(switch_off::record)).merge(back("/")),
        )
        .route(
            "/proposals/{id}/receipt",
            read(post(switch_off::receipt)).merge(back("/proposals")),
        )
        .route(
            "/authorizations/address",
            read(post(system::set_address)).merge(back("/authorizations")),
        )
        .route(
            "/requests",
            page(requests::list).merge(form(requests::invite)),
        )
        .route(
            "/requests/{id}/revoke",
            read(post(requests::revoke)).merge(back("/requests")),
        )
        .route(
            "/requests/{id}/forget",
            read(post(requests::forget)).merge(back("/requests")),
        )
        .route(
            "/request/{secret}",
            get(requests::page).merge(post(requests::submit)),
        )
        .route("/objections", read(post(voting::objections)))
        .route(
            "/propose",
            page(proposing::page).merge(on_call(post(proposing::sign))),
        )
        .route(
            "/propose/preview",
            preview(proposing::page).merge(back("/propose")),
        )
        .route(
            "/drafts/proposal",
            read(post(drafts::add)).merge(back("/propose")),
        )
        .route(
            "/drafts/import",
            read(post(import::hand_over)).merge(back("/inventory/import")),
        )
        .route(
            "/drafts/{id}",
            read(get(draft)).merge(sign(post(drafts::sign))),
        )
        .route("/drafts/{id}/proposals", read(post(drafts::proposals)))
        .route(
            "/drafts/{id}/discard",
            read(post(drafts::discard)).merge(back("/")),
        )
        .route("/stop", page(stop::page).merge(on_call(post(stop::sign))))
        .route("/stop/outcome", read(get(stop::outcome)))
        .route("/plan", read(post(planning::drafts)))
        .route("/stop/block", read(post(stop::block)).merge(back("/stop")))
        .route(
            "/stop/unblock",
            read(post(stop::unblock)).merge(back("/authorizations")),
        )
        .route("/nodes", page(members::page))
        .route("/invitations", form(members::invite).merge(back("/nodes")))
        .route(
            "/invitations/cancel",
            form(members::cancel).merge(back("/nodes")),
        )
        .route(
            "/invitations/confirm",
            form(members::confirm).merge(back("/nodes")),
        )
        .route(
            "/secretaries/dismiss",
            form(members::dismiss).merge(back("/nodes")),
        )
        .route(
            "/secretaries/keep",
            form(members::keep).merge(back("/nodes")),
        )
        .route("/mail", form(members::subscribe).merge(back("/nodes")))
        .route(
            "/join/{secret}",
            get(join::page).merge(post(join::accept)).layer(one_key),
        )
        .route(
            "/join/{secret}/passkey",
            post(join::register).layer(one_key),
        )
        .route("/passkeys", submit(post(key_login::register)))
        .route("/hosting", page(hosting::page))
        .route("/hosting/key", submit(post(hosting::spare_key)))
        .route("/hosting/stand", submit(post(hosting::stand)))
        .route("/hosting/sign", submit(post(hosting::sign)))
        .route("/login/passkey", post(key_login::unlock).layer(one_key))
        .route("/login/challenge", post(key_login::challenge))
        .route("/login/key", post(key_login::enter).layer(one_key))
        .route("/search", page(content::found))
        .route("/authorizations", page(inventory::page))
        .route(
            "/inventory/import",
            page(import::page).merge(sign(post(import::sign))),
        )
        .route(
            "/inventory/addresses",
            read(post(import::keep_addresses)).merge(back("/inventory/import")),
        )
        .route("/inventory/proposals", read(post(import::proposals)))
        .route("/inventory/upload", read(post(uploads::receive)))
        .route("/report", page(report::page))
        .route("/report.html", read(get(report::download)))
        .route("/ledger.zip", read(get(copy::download)))
        .route("/evidence", page(content::evidence))
        .route("/verify", page(content::verify))
        .route(
            "/login",
            get(login::form)
                .merge(post(login::enter))
                .layer(DefaultBodyLimit::max(4 << 10)),
        )
        .route("/logout", post(login::leave))
        .fallback(unknown);
    with_assets(for_people(pages, Board::Founded(Arc::clone(service))))
}

/// The board whose name heads the pages that anyone may see.
#[derive(Clone)]
pub(crate) enum Board {
    Founded(Arc<Service>),
    /// The board does not exist yet. Its name is shown only to those who have a founder's link.
    BeingFounded,
}

impl Board {
    /// The board's name. This never waits for the ledger, because the page may be reporting that the ledger can't be
    /// read.
    fn name(&self) -> Option<String> {
        match self {
            Self::Founded(service) => Some(service.ledger.last_view()?.state.name.to_string()),
            Self::BeingFounded => None,
        }
    }
}

/// Renders the errors of these routes as pages, and sets the browser's security headers.
fn for_people<S: Clone + Send + Sync + 'static>(pages: Router<S>, board: Board) -> Router<S> {
    pages
        .method_not_allowed_fallback(other_method)
        .layer(from_fn_with_state(board, errors::as_pages))
        .layer(map_response(async |response| secured(response)))
}

fn with_assets<S: Clone + Send + Sync + 'static>(pages: Router<S>) -> Router<S> {
    pages
        .route(
            "/assets/{version}/page.css",
            asset("text/css; charset=utf-8", STYLE),
        )
        .route(
            "/assets/{version}/page.js",
            asset("text/javascript; charset=utf-8", SERVED_SCRIPT),
        )
        .route("/assets/{version}/icon.svg", asset("image/svg+xml", ICON))
}

async fn unknown() -> HttpError {
    HttpError::not_found(codes::REQUEST_UNKNOWN_PATH, "no such page or route")
        .api_hint("GET /openapi.json lists the routes")
}

fn asset<S: Clone + Send + Sync + 'static>(
    kind: &'static str,
    text: &'static str,
) -> MethodRouter<S> {
    let headers = [
        (header::CONTENT_TYPE, kind),
        (header::CACHE_CONTROL, "public, max-age=31536000, immutable"),
    ];
    get(async move || (headers, text))
}

async fn show(
    asker: Asker,
    mut parameters: Parameters,
    make: MakePage,
) -> Result<Response, HttpError> {
    with_source(asker, move |source| {
        let Asker {
            service, client, ..
        } = source.asker;
        let form = parameters.take::<String>(forms::RESULT)?;
        let result = form.and_then(|id| service.form_results.find(&client.id, &id));

        let content = make(source, &mut parameters)?;
        parameters.end()?;
        Ok(render(source, content, result))
    })
    .await
}

/// Gathers what pages are rendered from, and runs `respond` on it as one read.
async fn with_source(
    asker: Asker,
    respond: impl FnOnce(&PageSource<'_>) -> Result<Response, HttpError> + Send + 'static,
) -> Result<Response, HttpError> {
    let authorizer = asker.service.authorizer().await?;

    let it = asker.clone();
    let response = asker.read(move || {
        let Asker {
            service, client, ..
        } = &it;
        let (view, person) = (authorizer.view(), &client.person);

        // Someone who logged in with their own key votes as themselves, never as the server's member.
        let signer = service
            .signs_for(&view.state)
            .filter(|_| person.member.is_none() && person.secretary.is_none());
        let is_reader = client.may_sign;
        let situation = service.board_situation(&authorizer).for_people();
        let situation = match it.sees_machines() {
            true => situation.with_shared_use(),
            false => situation,
        };
        let source = PageSource {
            asker: &it,
            files: &service.files,
            view,
            situation: &situation,
            signer: signer.map(|node| ServerSigner { node, is_reader }),
            member: person.member.or(signer.filter(|_| is_reader)),
            pending_stops: &PendingStop::all(&service.node, &service.node.report()?),
        };
        respond(&source)
    });
    response.await
}

/// Puts the navigation around a page's content, with the `result` of a form at the top.
fn render(source: &PageSource<'_>, content: PageContent, result: Option<Markup>) -> Response {
    let client = &source.asker.client;
    let view = source.view;
    let person = &client.person;

    let shell = PageShell {
        ledger: Some(LedgerHeading {
            name: view.state.name.as_str(),
            entries: view.head.seq,
            at: source.state.at,
        }),
        title: &content.title,
        place: Some(content.item),
        twin: content.twin,
        can_leave: client.login.is_some(),
        assets: assets(),
    };
    let name = person.name.clone().map(|name| match source.member {
        Some(node) if source.state.members.name_of(node) == name => source.names.person(node),
        Some(node) => format!("{name} for {}", source.names.person(node)),
        None if source.is_secretary() => format!("{name}, secretary"),
        None => name,
    });
    let reader = Reader {
        name,
        warning: source.authorizer.health().warning(),
    };

    let mut body = pages::parts::join([result.unwrap_or_default(), content.body]);
    if !content.has_own_title {
        body = pages::titled(&shell, &body);
    }
    html_of(pages::served_to(&reader, &shell, &body))
}

fn html_of(html: String) -> Response {
    ([(header::CONTENT_TYPE, "text/html; charset=utf-8")], html).into_response()
}

/// A public page, without the navigation or the ledger's heading.
fn bare(title: &str, body: &Markup) -> Response {
    html_of(pages::served(&public_shell(title), body))
}

/// Like [`bare`], but headed by the board's name. The body supplies its own title.
fn named(board: &Board, title: &str, body: &Markup) -> Response {
    let name = board.name();
    html_of(pages::served_to_anyone(
        name.as_deref(),
        &public_shell(title),
        body,
    ))
}

fn public_shell(title: &str) -> PageShell<'_> {
    PageShell {
        ledger: None,
        title,
        place: None,
        twin: None,
        can_leave: false,
        assets: assets(),
    }
}

/// Returns whether the client accepts HTML, as a browser does when it navigates to a page.
fn wants_html(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(header::ACCEPT).iter();
    let mut accepted = accepted.filter_map(|value| value.to_str().ok());
    accepted.any(|value| value.contains("text/html"))
}

/// Sets the browser's security headers.
fn secured(mut response: Response) -> Response {
    // Any page can turn into the login page, whose script talks to the server.
    let policy = pages::content_security_policy(true);
    let coop = HeaderName::from_static("cross-origin-opener-policy");
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, policy),
        (header::REFERRER_POLICY, "same-origin"),
        (header::VARY, "accept"),
        (coop, "same-origin"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}
