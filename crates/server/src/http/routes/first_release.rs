//! The first release's routes. They are left out of the OpenAPI description.

use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::api::group::{self, Answer, find_proposal};
use crate::auth::access::TokenScope::{Check, Read, Record, Submit};
use crate::error::HttpError;
use crate::http::methods::{get, post};
use crate::http::parameters::{Parameters, RequestBody};
use crate::http::routes::gated;
use crate::service::{Asker, Service};
use althing::records::{Prediction, PredictionLog, RecordedPrediction};
use althing_legacy::{check_answer, proposal_outcome, reported_prediction, why_answer};
use althing_views::moment::MomentViews as _;
use althing_views::proposals::ProposalView;

const MAX_PREDICTIONS: usize = 1000;

/// The prediction log; `None` until the first request that logs a prediction opens it.
type SharedLog = Arc<Mutex<Option<PredictionLog>>>;

pub(crate) fn router(service: &Arc<Service>) -> Router<Arc<Service>> {
    let log = SharedLog::default();
    let predict = move |asker: Asker, headers: HeaderMap, body: RequestBody| {
        record(asker, headers, body, log)
    };
    let check =
        |explains| get(move |asker: Asker, query: Parameters| authorize(asker, query, explains));
    let settle =
        |must_pass| post(move |asker: Asker, Path(id): Path<String>| outcome(asker, id, must_pass));
    let gone = |hint: &'static str| {
        get(move || async move {
            HttpError::new(
                StatusCode::GONE,
                "route.retired",
                "this route no longer exists",
            )
            .hint(hint)
        })
    };

    let routes = [
        ("/v1/authorizations/check", Check, check(false)),
        ("/v1/authorizations/why", Read, check(true)),
        ("/v1/predictions", Record, post(predict)),
        ("/v1/proposals/{id}/close", Submit, settle(false)),
        ("/v1/proposals/{id}/execute", Submit, settle(true)),
        (
            "/v1/proposals/{id}/outlook",
            Read,
            gone("GET /v1/proposals/{id} has `needs`, `shortfalls` and `can_pass`"),
        ),
        (
            "/v1/predictions/models",
            Read,
            gone("use GET /uses.csv, or `unauthorized` in GET /v1/status"),
        ),
        (
            "/predictions",
            Read,
            gone("use GET /uses.csv, or `althing records find`"),
        ),
    ];

    routes
        .into_iter()
        .fold(Router::new(), |router, (path, scope, handler)| {
            router.route(path, gated(service, scope, handler))
        })
}

async fn authorize(asker: Asker, parameters: Parameters, explains: bool) -> Answer {
    let answer = match explains {
        true => group::why(asker.clone(), parameters).await?.into_json(),
        false => group::check(asker.clone(), HeaderMap::new(), parameters)
            .await?
            .into_json(),
    };
    // The added fields never change, so the current state also serves for questions about the past.
    let moment = althing::ledger::Moment::of(asker.service.authorizer_or_last().await?);
    let add_fields = if explains { why_answer } else { check_answer };
    asker
        .read(move || Ok(Json(add_fields(answer, &moment.settled()))))
        .await
}

/// Serves the old `close` and `execute` routes. A running host applies deadlines by itself, so this only reports the
/// outcome.
async fn outcome(asker: Asker, id: String, must_pass: bool) -> Answer {
    let moment = asker.service.now().await?;
    let state = moment.settled();
    let proposal = find_proposal(&state, &id)?;
    let status = proposal_outcome(proposal, must_pass)
        .map_err(|error| HttpError::conflict(error.code(), error))?;
    let mut summary = json!(ProposalView::of(&state, proposal).summary);
    (summary["status"], summary["proposer"]) = (json!(status), json!(proposal.content.proposer));
    Ok(Json(json!({
        "schema": "althing.statement/1",
        "type": if must_pass { "execute" } else { "close" },
        "recorded": false,
        "entries": [],
        "proposal": summary,
    })))
}

async fn record(
    asker: Asker,
    headers: HeaderMap,
    body: RequestBody,
    log: SharedLog,
) -> Result<(StatusCode, Json<Value>), HttpError> {
    let key = headers
        .get("idempotency-key")
        .map(|key| key.to_str().map(str::to_owned))
        .transpose();
    let key = key.map_err(|error| HttpError::bad_request("idempotency.key", error))?;

    let writer = asker.clone();
    let write = move || {
        let (predictions, is_batch) = parse(&writer, &body, key.as_deref())?;
        let (service, failed) = (&writer.service, |error| HttpError::from(&error));

        let mut log = log.lock().unwrap_or_else(PoisonError::into_inner);
        let log = match &mut *log {
            Some(log) => log,
            unopened => unopened
                .insert(PredictionLog::open(&service.dir, Default::default()).map_err(failed)?),
        };

        let results = match key {
            Some(_) => log.append_once(&predictions, &service.ledger),
            None => log.append(&predictions, &service.ledger),
        };
        respond(&results.map_err(failed)?, is_batch)
    };

    asker.read(write).await
}

/// The predictions in a body, and whether it was a batch.
fn parse(
    asker: &Asker,
    body: &RequestBody,
    key: Option<&str>,
) -> Result<(Vec<Prediction>, bool), HttpError> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Batch {
        predictions: Vec<Box<RawValue>>,
    }

    let whole: Box<RawValue> = body.parse()?;
    let (reports, is_batch) = match serde_json::from_str::<Batch>(whole.get()) {
        Ok(batch) => (batch.predictions, true),
        Err(_) => (vec![whole], false),
    };

    if !(1..=MAX_PREDICTIONS).contains(&reports.len()) {
        let message = format!(
            "expected 1 to {MAX_PREDICTIONS} predictions, found {}",
            reports.len()
        );
        return Err(unprocessable("prediction.batch", message));
    }

    let recorder = asker.token()?.map(|token| token.name);
    let predictions = reports.iter().enumerate().map(|(index, report)| {
        let key = key.map(|key| {
            if is_batch {
                format!("{key}#{index}")
            } else {
                key.to_owned()
            }
        });
        reported_prediction(report.get(), recorder.as_ref(), key.as_deref())
            .map_err(|error| unprocessable(error.code(), format!("predictions[{index}]: {error}")))
    });
    Ok((predictions.collect::<Result<_, _>>()?, is_batch))
}

fn respond(
    results: &[RecordedPrediction],
    is_batch: bool,
) -> Result<(StatusCode, Json<Value>), HttpError> {
    let (mut recorded, mut replayed, mut refused, mut rows) = (0, 0, 0, Vec::new());
    for result in results {
        if result.is_conflict {
            let (code, detail) = (
                "idempotency.other-prediction",
                format!(
                    "record {} holds another prediction under this key",
                    result.number
                ),
            );
            if !is_batch {
                return Err(unprocessable(code, detail));
            }
            refused += 1;
            rows.push(json!({"replayed": false, "problem": {"status": 422, "code": code, "detail": detail}}));
        } else {
            recorded += u32::from(result.is_new);
            replayed += u32::from(!result.is_new);
            let verdict = result
                .grant
                .map_or(json!("unauthorized"), |grant| json!(grant));
            rows.push(
                json!({"entry": result.number, "verdict": verdict, "replayed": !result.is_new}),
            );
        }
    }

    let status = if recorded > 0 {
        StatusCode::CREATED
    } else {
        StatusCode::OK
    };
    Ok((
        status,
        Json(json!({
            "schema": "althing.predictions/1",
            "recorded": recorded,
            "replayed": replayed,
            "refused": refused,
            "results": rows,
        })),
    ))
}

fn unprocessable(code: &'static str, message: String) -> HttpError {
    HttpError::new(StatusCode::UNPROCESSABLE_ENTITY, code, message)
}
