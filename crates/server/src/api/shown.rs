//! What handlers return. A route takes the schema of its response from its handler's return type.

use std::marker::PhantomData;

use axum::Json;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;

use crate::api::schemas;
use crate::error::HttpError;
use althing_app::status::StatusDocument;
use althing_views::View;

/// A value's JSON. Make it where the value is made, so that a large one is not serialized on the thread that answers
/// checks.
pub(crate) struct Serialized<T> {
    json: serde_json::Result<String>,
    value: PhantomData<fn() -> T>,
}

impl<T: Serialize> Serialized<T> {
    pub(crate) fn of(value: &T) -> Self {
        Self {
            json: serde_json::to_string(value),
            value: PhantomData,
        }
    }
}

impl<T> IntoResponse for Serialized<T> {
    fn into_response(self) -> Response {
        match self.json {
            Ok(json) => json_response(json),
            Err(error) => HttpError::internal("server.answer", error).into_response(),
        }
    }
}

fn json_response(json: String) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], json).into_response()
}

/// A view as the command line prints it: its fields in alphabetical order, with `schema` among them.
pub(crate) struct Shown<V> {
    json: String,
    view: PhantomData<fn() -> V>,
}

impl<V: View> Shown<V> {
    pub(crate) fn of(view: &V) -> Self {
        Self {
            json: view.to_json_text(),
            view: PhantomData,
        }
    }
}

impl Shown<StatusDocument<'_>> {
    /// Ends the borrow of the status. The JSON is a copy.
    pub(crate) fn detach(self) -> Shown<StatusDocument<'static>> {
        Shown {
            json: self.json,
            view: PhantomData,
        }
    }
}

impl<V> IntoResponse for Shown<V> {
    fn into_response(self) -> Response {
        json_response(self.json)
    }
}

/// A handler's return type that has a schema.
pub(crate) trait Described {
    fn schema(generator: &mut SchemaGenerator) -> Schema;
}

impl<V: View + JsonSchema> Described for Shown<V> {
    fn schema(generator: &mut SchemaGenerator) -> Schema {
        schemas::response::<V>(generator)
    }
}

impl<T: JsonSchema> Described for Json<T> {
    fn schema(generator: &mut SchemaGenerator) -> Schema {
        schemas::of::<T>(generator)
    }
}

impl<T: JsonSchema> Described for Serialized<T> {
    fn schema(generator: &mut SchemaGenerator) -> Schema {
        schemas::of::<T>(generator)
    }
}

/// Text, unless the route names a type with `gives`.
impl Described for Response {
    fn schema(generator: &mut SchemaGenerator) -> Schema {
        schemas::of::<String>(generator)
    }
}

impl<R: Described> Described for Result<R, HttpError> {
    fn schema(generator: &mut SchemaGenerator) -> Schema {
        R::schema(generator)
    }
}

/// Names the return type of a handler, which Axum's `Handler` hides.
pub(crate) trait Returns<Arguments> {
    type Output: Described;
}

macro_rules! returns {
    ($($argument:ident),*) => {
        impl<F, R, $($argument),*> Returns<($($argument,)*)> for F
        where
            F: FnOnce($($argument),*) -> R,
            R: Future<Output: Described>,
        {
            type Output = R::Output;
        }
    };
}

returns!();
returns!(A);
returns!(A, B);
returns!(A, B, C);
returns!(A, B, C, D);
