//! What handlers return. A route takes the schema of its response from its handler's return type.

use std::marker::PhantomData;

use axum::Json;
use axum::response::{IntoResponse, Response};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::Value;

use crate::api::schemas;
use crate::error::HttpError;
use althing_app::status::StatusDocument;
use althing_views::View;

/// A view as the command line prints it: its fields in alphabetical order, with `schema` among them.
pub(crate) struct Shown<V> {
    json: Value,
    view: PhantomData<fn() -> V>,
}

impl<V: View> Shown<V> {
    pub(crate) fn of(view: &V) -> Self {
        Self {
            json: view.to_json(),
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
        Json(self.json).into_response()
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
