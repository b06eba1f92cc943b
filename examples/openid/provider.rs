//! The identity provider, and every call to it.

use std::env;
use std::pin::Pin;
use std::time::Duration;

use openidconnect::core::{
    CoreClient, CoreClientAuthMethod, CoreGenderClaim, CoreIdToken, CoreIdTokenVerifier,
    CoreJweContentEncryptionAlgorithm, CoreJwsSigningAlgorithm, CoreRequestTokenError,
    CoreTokenResponse,
};
use openidconnect::{
    AdditionalClaims, AsyncHttpClient, AuthType, AuthorizationCode, ClientId, ClientSecret,
    EndpointMaybeSet, EndpointNotSet, EndpointSet, HttpRequest, HttpResponse, IdTokenClaims,
    IssuerUrl, Nonce, PkceCodeVerifier, ProviderMetadataWithLogout, RedirectUrl, RequestTokenError,
};
use serde::{Deserialize, Serialize};
use session_tower::tokens::IdentityProvider;
use session_tower::{BoxError, Site};

/// The timeout of each call.
const TIMEOUT: Duration = Duration::from_secs(8);

/// A client with the endpoints that discovery finds.
type Client = CoreClient<
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

type IdToken = openidconnect::IdToken<
    SessionClaim,
    CoreGenderClaim,
    CoreJweContentEncryptionAlgorithm,
    CoreJwsSigningAlgorithm,
>;

/// The id of the provider's own session, which is not among the crate's standard claims.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionClaim {
    pub sid: Option<String>,
}

impl AdditionalClaims for SessionClaim {}

pub struct Provider {
    pub site: Site,
    pub http: Http,
    pub metadata: ProviderMetadataWithLogout,
    pub client: Client,
    pub back_channel: IdentityProvider,
}

impl Provider {
    /// In development, the site has the port of `address`, on which the server listens.
    pub async fn from_env(address: &str) -> Result<Self, BoxError> {
        let (_, port) = address
            .rsplit_once(':')
            .ok_or("LISTEN must include a port")?;
        let site = match env::var_os("SITE_URL") {
            None if cfg!(debug_assertions) => Site::new(&format!("http://127.0.0.1:{port}"))?,
            _ => Site::from_env()?,
        };

        let variable = |name| env::var(name).map_err(|_| format!("{name} is not set"));
        let issuer = variable("ISSUER")?;
        let id = variable("CLIENT_ID")?;
        let secret = variable("CLIENT_SECRET")?;

        let provider = Self::discover(site, &issuer, &id, &secret).await;
        provider.map_err(|error| {
            tracing::error!(error, "discovery failed");
            format!("cannot use the identity provider at {issuer}").into()
        })
    }

    pub async fn discover(
        site: Site,
        issuer: &str,
        id: &str,
        secret: &str,
    ) -> Result<Self, BoxError> {
        let http = Http::new()?;
        let issuer_url = IssuerUrl::new(issuer.into())?;
        let metadata = ProviderMetadataWithLogout::discover_async(issuer_url, &http).await?;

        let client_id = ClientId::new(id.into());
        let secret = ClientSecret::new(secret.into());
        let client = Client::from_provider_metadata(metadata.clone(), client_id, Some(secret))
            .set_auth_type(auth_type(&metadata))
            .set_redirect_uri(RedirectUrl::new(site.url("/callback"))?);

        let fetch_keys = {
            let http = http.clone();
            let url = metadata.jwks_uri().clone();
            move || http.get(&url)
        };
        let keys = fetch_keys().await?;
        let back_channel = IdentityProvider::new(issuer, id, &keys)?.fetch_keys_with(fetch_keys);

        Ok(Self {
            site,
            http,
            metadata,
            client,
            back_channel,
        })
    }

    /// Exchanges the code of a callback for tokens.
    pub async fn exchange(
        &self,
        code: AuthorizationCode,
        verifier: PkceCodeVerifier,
    ) -> Result<CoreTokenResponse, BoxError> {
        let request = self.client.exchange_code(code)?.set_pkce_verifier(verifier);
        request.request_async(&self.http).await.map_err(redact)
    }

    /// Checks the signature, issuer, audience, expiry and nonce of an ID token.
    pub async fn verify(
        &self,
        id_token: &CoreIdToken,
        nonce: &Nonce,
    ) -> Result<IdTokenClaims<SessionClaim, CoreGenderClaim>, BoxError> {
        // Each sign-in fetches the keys: a new one works at once, and a withdrawn one is dropped.
        let keys = self.http.get(self.metadata.jwks_uri()).await?;
        self.back_channel.set_keys(&keys)?;

        let algorithms = self.metadata.id_token_signing_alg_values_supported();
        let verifier = CoreIdTokenVerifier::new_public_client(
            self.client.client_id().clone(),
            self.metadata.issuer().clone(),
            serde_json::from_str(&keys)?,
        )
        .set_allowed_algs(algorithms.clone())
        .set_other_audience_verifier_fn(|_| true); // checked below

        let with_sid: IdToken = id_token.to_string().parse()?;
        let claims = with_sid.into_claims(&verifier, nonce)?;

        // With several audiences, `azp` names the client that the token was issued to.
        let is_issued_to_us = claims.authorized_party() == Some(self.client.client_id());
        if claims.audiences().len() > 1 && !is_issued_to_us {
            return Err("the ID token has several audiences, and `azp` is not our client".into());
        }
        Ok(claims)
    }
}

/// Prefers Basic: it is a client's default method, and some providers then refuse any other.
fn auth_type(metadata: &ProviderMetadataWithLogout) -> AuthType {
    use CoreClientAuthMethod::{ClientSecretBasic, ClientSecretPost};

    let methods = metadata.token_endpoint_auth_methods_supported();
    let offers = |method| methods.is_some_and(|methods| methods.contains(&method));
    if offers(ClientSecretPost) && !offers(ClientSecretBasic) {
        AuthType::RequestBody
    } else {
        AuthType::BasicAuth
    }
}

/// Drops the description from a refusal of the token endpoint, because it may quote a secret.
pub fn redact(error: CoreRequestTokenError<reqwest::Error>) -> BoxError {
    match error {
        RequestTokenError::ServerResponse(refusal) => refusal.error().to_string().into(),
        error => error.into(),
    }
}

/// Our `reqwest`, as the HTTP client of `openidconnect`.
#[derive(Clone)]
pub struct Http(pub reqwest::Client);

impl Http {
    fn new() -> reqwest::Result<Self> {
        let builder = reqwest::Client::builder()
            // A redirect could send a code elsewhere, or lead into our own network.
            .redirect(reqwest::redirect::Policy::none())
            // Some firewalls refuse a request without this header.
            .user_agent(env!("CARGO_PKG_NAME"));
        builder.timeout(TIMEOUT).build().map(Self)
    }

    fn get(&self, url: &str) -> impl Future<Output = reqwest::Result<String>> + use<> {
        let request = self.0.get(url);
        async { request.send().await?.error_for_status()?.text().await }
    }
}

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = reqwest::Error;
    type Future = Pin<Box<dyn Future<Output = reqwest::Result<HttpResponse>> + Send + 'c>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(async {
            let reply = self.0.execute(request.try_into()?).await?;

            let mut response = HttpResponse::default();
            *response.status_mut() = reply.status();
            *response.headers_mut() = reply.headers().clone();
            *response.body_mut() = reply.bytes().await?.into();
            Ok(response)
        })
    }
}
