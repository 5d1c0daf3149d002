//! HTTP client settings of objects: TLS, authentication and proxies. Secrets are written into the generated
//! configuration.
use serde_json::{Map, Value, json};

use crate::{
    field::{Field, Result},
    ignored::is_empty,
    reference::{Store, ValueLookup},
};

/// Translates client settings. References to secrets are looked up in the namespace of the object.
#[derive(Clone, Copy)]
pub(crate) struct Client<'c> {
    pub(crate) lookup: &'c ValueLookup<'c>,
    pub(crate) namespace: &'c str,
}

/// Sets the fields of a section of the configuration.
pub(crate) trait Put {
    /// Sets the field `name`, unless `value` is null, as `None` is.
    fn put(&mut self, name: &str, value: impl Into<Value>);

    /// Sets the field `name`, unless `items` is an empty list or object.
    fn put_unless_empty(&mut self, name: &str, items: impl Into<Value>);
}

impl Put for Map<String, Value> {
    fn put(&mut self, name: &str, value: impl Into<Value>) {
        let value = value.into();
        if !value.is_null() {
            self.insert(name.to_owned(), value);
        }
    }

    fn put_unless_empty(&mut self, name: &str, items: impl Into<Value>) {
        self.put(name, Some(items.into()).filter(|items| !is_empty(items)));
    }
}

/// Returns the name that the configuration has for a field of an object.
fn config_name(name: &str) -> String {
    let snake = |c: char| {
        if c.is_ascii_uppercase() {
            format!("_{}", c.to_ascii_lowercase())
        } else {
            c.to_string()
        }
    };
    let irregular = match name {
        "azureAd" => "azuread",
        "enableHTTP2" => "enable_http2",
        "retryOnRateLimit" => "retry_on_http_429",
        "roundRobinDNS" => "round_robin_dns",
        "useFIPSSTSEndpoint" => "use_fips_sts_endpoint",
        regular => return regular.chars().map(snake).collect(),
    };
    irregular.to_owned()
}

impl Client<'_> {
    /// Copies the field `name` with all that it contains, and with secrets in place of their references.
    pub(crate) fn copy(
        &self,
        section: &mut Map<String, Value>,
        from: &Field<'_>,
        name: &str,
    ) -> Result<()> {
        let field = from.get(name);
        let value = match (name, field.value()) {
            // Prometheus no longer has it.
            ("maxRetries", _) => Value::Null,
            ("accessKey" | "secretKey" | "clientSecret", _) => self.secret(&field)?.into(),
            (_, Value::Object(fields)) => {
                let mut inner = Map::new();
                fields
                    .keys()
                    .try_for_each(|name| self.copy(&mut inner, &field, name))?;
                inner.into()
            }
            (_, value) => value,
        };
        section.put(&config_name(name), value);
        Ok(())
    }

    /// Returns the value of the secret that `field` names.
    pub(crate) fn secret(&self, field: &Field<'_>) -> Result<Option<String>> {
        self.lookup.get(self.namespace, Store::Secret, field)
    }

    /// Returns the value that `field` names, in a secret or in a config map.
    fn secret_or_config_map(&self, field: &Field<'_>) -> Result<Option<String>> {
        let (secret, map) = (field.object()?.get("secret"), field.get("configMap"));
        match (secret.is_present(), map.is_present()) {
            (true, true) => {
                Err(field.reason("SecretOrConfigMap can not specify both Secret and ConfigMap"))
            }
            (true, false) => self.secret(&secret),
            (false, _) => self.lookup.get(self.namespace, Store::ConfigMap, &map),
        }
    }

    /// Translates `basicAuth`, `authorization`, `oauth2` and the deprecated `bearerTokenSecret`.
    pub(crate) fn credentials(
        &self,
        section: &mut Map<String, Value>,
        from: &Field<'_>,
    ) -> Result<()> {
        if let Some(basic) = from.get("basicAuth").present() {
            basic.object()?;
            let needed = |name: &str| {
                let field = basic.get(name);
                let unnamed = || field.reason("the name of a secret is required");
                self.secret(&field)?.ok_or_else(unnamed)
            };
            let (username, password) = (needed("username")?, needed("password")?);
            let auth = json!({"username": username, "password": password});
            section.put("basic_auth", auth);
        }
        let authorization = from.get("authorization");
        // An empty object has no effect.
        if !authorization.fields()?.is_empty() {
            let auth = self.authorization(&authorization)?;
            section.put("authorization", auth);
        }
        section.put("bearer_token", self.secret(&from.get("bearerTokenSecret"))?);
        for name in ["oauth2", "oAuth2"] {
            if let Some(oauth2) = from.get(name).present() {
                section.put("oauth2", self.oauth2(&oauth2)?);
            }
        }
        Ok(())
    }

    pub(crate) fn authorization(&self, from: &Field<'_>) -> Result<Map<String, Value>> {
        let mut auth = Map::new();
        let kind = from.object()?.get("type").text()?.unwrap_or("Bearer");
        auth.put("type", kind.trim());
        auth.put("credentials", self.secret(&from.get("credentials"))?);
        auth.put("credentials_file", from.get("credentialsFile").text()?);
        Ok(auth)
    }

    fn oauth2(&self, from: &Field<'_>) -> Result<Value> {
        let mut oauth2 = Map::new();
        let id = from.object()?.get("clientId");
        oauth2.put("client_id", self.secret_or_config_map(&id)?);
        oauth2.put("client_secret", self.secret(&from.get("clientSecret"))?);
        oauth2.put("token_url", from.get("tokenUrl").text()?);
        oauth2.put_unless_empty("scopes", from.get("scopes").strings()?);
        let params = from.get("endpointParams").labels()?;
        oauth2.put_unless_empty("endpoint_params", json!(params));
        self.proxy(&mut oauth2, from)?;
        self.tls(&mut oauth2, &from.get("tlsConfig"), None)?;
        Ok(Value::Object(oauth2))
    }

    /// Translates `proxyUrl`, `noProxy`, `proxyFromEnvironment` and `proxyConnectHeader`.
    pub(crate) fn proxy(&self, section: &mut Map<String, Value>, from: &Field<'_>) -> Result<()> {
        section.put("proxy_url", from.get("proxyUrl").text()?);
        section.put("no_proxy", from.get("noProxy").text()?);
        let environment = from.get("proxyFromEnvironment").bool()?;
        section.put("proxy_from_environment", environment);
        let mut headers = Map::new();
        for (name, secrets) in from.get("proxyConnectHeader").fields()? {
            let secrets = secrets.items()?.into_iter();
            let secret = |field| self.secret(&field);
            let values: Result<Vec<Option<String>>> = secrets.map(secret).collect();
            let values: Vec<String> = values?.into_iter().flatten().collect();
            headers.insert(name.to_owned(), json!(values));
        }
        section.put_unless_empty("proxy_connect_header", headers);
        Ok(())
    }

    /// Translates the TLS settings of `from`. Files that it does not set are those of the scrape class.
    pub(crate) fn tls(
        &self,
        section: &mut Map<String, Value>,
        from: &Field<'_>,
        class: Option<&Field<'_>>,
    ) -> Result<()> {
        let class = class
            .map(|class| class.get("tlsConfig"))
            .and_then(Field::present);
        let is_set = !from.object()?.fields()?.is_empty();
        let (own, class) = match (is_set, class) {
            (true, class) => (from.clone(), class),
            (false, Some(class)) => (class, None),
            (false, None) => return Ok(()),
        };
        let mut tls = Map::new();
        let skip = own.get("insecureSkipVerify").bool()?;
        tls.put("insecure_skip_verify", skip);
        for (part, secret, file, inline) in [
            ("ca", false, "caFile", "ca"),
            ("cert", false, "certFile", "cert"),
            ("keySecret", true, "keyFile", "key"),
        ] {
            let field = own.get(part);
            let text = if secret {
                self.secret(&field)?
            } else {
                self.secret_or_config_map(&field)?
            };
            let mut path = own.get(file).text()?;
            if path.is_some() && text.is_some() {
                return Err(own
                    .get(file)
                    .reason(format!("cannot be set together with {part}")));
            }
            if let (None, None, Some(class)) = (path, &text, &class) {
                path = class.get(file).text()?;
            }
            tls.put(inline, text);
            tls.put(&format!("{inline}_file"), path);
        }
        tls.put("server_name", own.get("serverName").text()?);
        tls.put("min_version", own.get("minVersion").text()?);
        tls.put("max_version", own.get("maxVersion").text()?);
        section.put("tls_config", tls);
        Ok(())
    }
}

/// Rejects an endpoint if it reads local files. `who_prohibits` ends the message.
pub(crate) fn reject_file_access(endpoint: &Field<'_>, who_prohibits: &str) -> Result<()> {
    let prohibited = |message: &str| {
        let text = format!("it accesses file system via {message} {who_prohibits}");
        Err(endpoint.reason(text))
    };
    if endpoint.get("bearerTokenFile").text()?.is_some() {
        return prohibited("bearer token file");
    }
    let tls = endpoint.get("tlsConfig");
    for file in ["caFile", "certFile", "keyFile"] {
        if tls.get(file).text()?.is_some() {
            return prohibited("tls config");
        }
    }
    Ok(())
}
