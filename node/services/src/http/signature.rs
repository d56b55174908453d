//! Infers a route's schemas from the extractors and the result of its handler.
//! Invariant: a handler with an extractor that is not described here does not compile.

use actix_web::web::{Bytes, Data, Json, Path, Payload, Query, ReqData};
use actix_web::{FromRequest, Handler, HttpRequest, HttpResponse, Responder};
use utoipa::openapi::path::{Parameter, ParameterIn};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{IntoParams, ToSchema};

/// A handler whose types describe its request and its response.
pub trait TypedHandler<Args>: Send + Sync + 'static {
    fn signature(&self) -> Signature;

    /// Makes this the handler of `route`.
    fn attach(&self, route: actix_web::Route) -> actix_web::Route;
}

impl<F, Args> TypedHandler<Args> for F
where
    F: Handler<Args> + Send + Sync,
    F::Output: Responder + Output + 'static,
    Args: FromRequest + Input + 'static,
{
    fn signature(&self) -> Signature {
        let mut signature = Signature { response: F::Output::shape(), ..Signature::default() };
        Args::describe(&mut signature);
        signature
    }

    fn attach(&self, route: actix_web::Route) -> actix_web::Route {
        route.to(self.clone())
    }
}

#[derive(Default)]
pub struct Signature {
    pub query: Vec<Parameter>,
    pub body: Option<Shape>,
    pub response: Option<Shape>,
}

/// The schema of a body, and the schemas that it refers to.
pub struct Shape {
    pub name: String,
    pub schema: RefOr<Schema>,
    pub uses: Vec<(String, RefOr<Schema>)>,
}

impl Shape {
    pub fn of<T: ToSchema>() -> Shape {
        let mut uses = Vec::new();
        T::schemas(&mut uses);
        Shape { name: T::name().into_owned(), schema: T::schema(), uses }
    }

    pub fn has_password(&self) -> bool {
        let mut schemas = std::iter::once(&self.schema).chain(self.uses.iter().map(|(_, schema)| schema));
        schemas.any(|schema| serde_json::to_string(schema).is_ok_and(|text| text.contains("\"format\":\"password\"")))
    }
}

/// An extractor. Those that read neither a typed query nor a JSON body keep the default method.
pub trait Input {
    fn describe(_: &mut Signature) {}
}

impl<T: IntoParams> Input for Query<T> {
    fn describe(signature: &mut Signature) {
        signature.query = T::into_params(|| Some(ParameterIn::Query));
    }
}

impl<T: ToSchema> Input for Json<T> {
    fn describe(signature: &mut Signature) {
        signature.body = Some(Shape::of::<T>());
    }
}

impl<T> Input for Data<T> {}
impl<T> Input for Path<T> {}
impl<T: Clone> Input for ReqData<T> {}
impl<T: Clone> Input for Option<ReqData<T>> {}
impl Input for HttpRequest {}
impl Input for Payload {}
impl Input for Bytes {}
impl Input for Result<Bytes, actix_web::Error> {}
impl Input for () {}

/// Implements `Input` for a handler's arguments, and for all shorter lists.
macro_rules! arguments {
    () => {};
    ($first:ident $($rest:ident)*) => {
        impl<$first: Input, $($rest: Input),*> Input for ($first, $($rest,)*) {
            fn describe(signature: &mut Signature) {
                $first::describe(signature);
                $($rest::describe(signature);)*
            }
        }
        arguments!($($rest)*);
    };
}

arguments!(A B C D E F G);

/// The result of a handler.
pub trait Output {
    /// The schema of the JSON body, if the type determines it.
    fn shape() -> Option<Shape>;
}

impl<T: ToSchema> Output for Json<T> {
    fn shape() -> Option<Shape> {
        Some(Shape::of::<T>())
    }
}

impl Output for HttpResponse {
    fn shape() -> Option<Shape> {
        None
    }
}

impl<T: Output, E> Output for Result<T, E> {
    fn shape() -> Option<Shape> {
        T::shape()
    }
}
