"""Authlib and requests-oauthlib judge the token routes of the demo at the given address."""

import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable

import requests
import requests_oauthlib
from authlib.integrations import requests_client as authlib
from oauthlib.oauth2 import Client, OAuth2Error

API = sys.argv[1] + "/api"
REFRESH, REVOKE = API + "/token/refresh", API + "/token/revoke"
Token = dict[str, Any]


def with_authlib(client_id: str, token: Token) -> Any:
    return authlib.OAuth2Session(client_id, token=token, token_endpoint=REFRESH)


def revoke_with_authlib(client: Any) -> requests.Response:
    return client.revoke_token(REVOKE, client.token["refresh_token"], "refresh_token")


def with_oauthlib(client_id: str, token: Token) -> Any:
    return requests_oauthlib.OAuth2Session(
        client_id,
        token=token,
        auto_refresh_url=REFRESH,
        auto_refresh_kwargs={"client_id": client_id},
        token_updater=lambda token: None,
    )


def revoke_with_oauthlib(client: Any) -> requests.Response:
    prepare = Client(client.client_id).prepare_token_revocation_request
    url, headers, body = prepare(REVOKE, client.token["access_token"])
    return client.post(url, headers=headers, data=body)


def refusal(client: Any) -> str:
    """Returns the description of the `invalid_grant` that the library raises."""
    try:
        client.get(API + "/me")
    except (authlib.OAuthError, OAuth2Error) as error:
        assert error.error == "invalid_grant", error
        return error.description
    raise AssertionError("the refresh was not refused")


def judge(connect: Callable[[str, Token], Any], revoke: Callable[[Any], requests.Response]) -> None:
    first = requests.post(API + "/token", json={"user": "alice", "password": "wonderland"}).json()

    def expired(client_id: str) -> Any:
        """A client that takes its access token for expired, and so refreshes by itself."""
        return connect(client_id, {**first, "expires_at": 1})

    assert "client_id" in refusal(expired("another-phone"))
    client = expired("my-phone")
    assert client.get(API + "/me").json()["subject"] == "alice"
    assert client.token["refresh_token"] != first["refresh_token"]

    # Eight threads share the client. Then a request arrives that all of them have overtaken.
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda _: client.refresh_token(REFRESH), range(40)))
    assert expired("my-phone").get(API + "/me").status_code == 200

    assert revoke(client).status_code == 200
    assert client.get(API + "/me").status_code == 401
    refusal(expired("my-phone"))


judge(with_authlib, revoke_with_authlib)
judge(with_oauthlib, revoke_with_oauthlib)
