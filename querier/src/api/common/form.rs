//! Decodes the parameters in the URL and in the body of a request.
//!
//! Source: `Request.FormValue` in Go's `net/http`.
use std::convert::Infallible;

use axum::{
    extract::Request,
    http::{Method, header},
};
use futures::{FutureExt as _, stream};

use crate::api::writing::push::header_text;

/// Names and values. The first value of a name counts.
pub(crate) type Pairs = Vec<(String, String)>;

/// What the body of a request contains.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// The body has no parameters.
    Absent,
    UrlEncoded,
    /// With the content type, which names the boundary.
    Multipart(String),
}

impl Form {
    pub(crate) fn of(request: &Request) -> Self {
        let content_type = header_text(request.headers(), header::CONTENT_TYPE);
        let media_type = content_type.split(';').next().unwrap_or_default();
        let media_type = media_type.trim().to_ascii_lowercase();
        if media_type == "multipart/form-data" {
            Self::Multipart(content_type.to_owned())
        } else if media_type.starts_with("application/x-www-form-urlencoded")
            && matches!(*request.method(), Method::POST | Method::PUT)
        {
            Self::UrlEncoded
        } else {
            Self::Absent
        }
    }

    /// Returns the parameters of `body` and of the URL's `query`. An URL-encoded body has precedence, and a multipart body does not.
    pub(crate) fn decode(self, body: Vec<u8>, query: &str) -> multer::Result<Pairs> {
        let of_url = form_urlencoded::parse(query.as_bytes()).into_owned();
        Ok(match self {
            Self::Multipart(content_type) if !body.is_empty() => {
                let fields = multipart(body, &content_type).now_or_never();
                of_url
                    .chain(fields.unwrap_or(Err(multer::Error::IncompleteStream))?)
                    .collect()
            }
            _ => form_urlencoded::parse(&body)
                .into_owned()
                .chain(of_url)
                .collect(),
        })
    }
}

/// Never waits, since the whole body is there.
async fn multipart(body: Vec<u8>, content_type: &str) -> multer::Result<Pairs> {
    let body = stream::iter([Ok::<_, Infallible>(body)]);
    let mut fields = multer::Multipart::new(body, multer::parse_boundary(content_type)?);
    let mut pairs = Pairs::new();
    while let Some(field) = fields.next_field().await? {
        let name = field.name().unwrap_or_default().to_owned();
        pairs.push((
            name,
            String::from_utf8_lossy(&field.bytes().await?).into_owned(),
        ));
    }
    Ok(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(method: Method, content_type: &str, body: &str) -> multer::Result<String> {
        let request = Request::builder()
            .method(method)
            .header(header::CONTENT_TYPE, content_type);
        let form = Form::of(&request.body(().into()).unwrap());
        assert_ne!(form, Form::Absent);
        let pairs = form.decode(body.into(), "end=url")?;
        Ok(Vec::from_iter(pairs.iter().map(|(name, value)| format!("{name}={value}"))).join(" "))
    }

    /// A deletion whose `end` was ignored would take the whole history.
    #[test]
    fn no_kind_of_form_is_ignored() {
        let encoded = "Application/X-WWW-Form-URLencoded; charset=UTF-8";
        assert_eq!(
            decode(Method::PUT, encoded, "end=1").unwrap(),
            "end=1 end=url"
        );
        let multipart = "multipart/form-data; boundary=\"b\"";
        let body = "--b\r\nContent-Disposition: form-data; name=\"end\"\r\n\r\n1+é\r\n--b--\r\n";
        assert_eq!(
            decode(Method::POST, multipart, body).unwrap(),
            "end=url end=1+é"
        );
        assert!(decode(Method::POST, multipart, &body[..body.len() - 8]).is_err());
        assert!(decode(Method::POST, "multipart/form-data", body).is_err());
    }
}
