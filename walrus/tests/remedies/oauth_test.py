"""Remedies for rejected OAuth tokens and for an identity provider that fails."""

import contextlib
import ssl
import time

from cluster import eventually
from lib.certificates import Authority
from lib.identity_provider import IdentityProvider, base64url
from lib.kafka_wire import Wire
from lib.oauth_client import authenticate, is_served
from lib.waiting import until
from remedy_case import SharedClusterCase, main


class OAuth(SharedClusterCase):
    def setUp(self):
        super().setUp()
        self.provider = self.enterContext(contextlib.closing(IdentityProvider(self.directory)))

    def configure(self, **changes):
        self.cluster.reload(**{
            "client_authentication": "allowed", "client_tls": None, "client_tls_cert": None,
            "client_tls_key": None, "sasl_oauthbearer_allow_plaintext": True,
            "sasl_oauthbearer_expected_issuer": self.provider.issuer,
            "sasl_oauthbearer_expected_audience": "walrus", "connections_max_reauth_ms": None,
            "sasl_oauthbearer_jwks_endpoint_url": f"{self.provider.issuer}/keys",
            "sasl_oauthbearer_jwks_endpoint_refresh_ms": 1000,
            "sasl_oauthbearer_jwks_endpoint_retry_backoff_max_ms": 200,
            "sasl_oauthbearer_sub_claim_name": None, **changes})

    def accepts(self, broker, token):
        with Wire(broker.kafka) as client, contextlib.suppress(ConnectionError):
            return authenticate(client, token) is not None

    def expect_rejected(self, token, logged):
        def attempt():
            self.assertFalse(self.accepts(self.cluster[1], token))
            return logged in self.cluster[1].log().replace('\\"', '"')
        until(f"'{logged}' in the server log", attempt, interval_s=0.1)

    def expect_accepted(self, token):
        for broker in self.cluster:
            eventually("an authentication", lambda: self.accepts(broker, token))

    def test_the_log_names_what_the_provider_or_the_client_must_correct(self):
        self.configure()
        token, now = self.provider.token, int(time.time())
        _, claims, signature = token().split(".")
        unsigned, foreign = base64url(b'{"alg":"none"}'), base64url(b'{"alg":"RS256","kid":"x"}')
        for logged, rejected, corrected in (
                ("its aud is", token(aud="account"), token(aud=["account", "walrus"])),
                ("it has expired", token(exp=now - 3600), token()),
                ("it is not valid yet", token(nbf=now + 300), token(nbf=now)),
                ("no RS256 key has its kid", f"{foreign}.{claims}.{signature}", token()),
                ('its alg is "none"', f"{unsigned}.{claims}.", token()),
                ("it is not a signed JWT with three parts", "opaque", token())):
            self.expect_rejected(rejected, logged)
            self.expect_accepted(corrected)

    def test_the_issuer_and_the_claim_are_set_to_those_of_the_token(self):
        issuer = f"{self.provider.issuer}/"
        token = self.provider.token(iss=issuer, preferred_username="alice")
        self.configure(sasl_oauthbearer_sub_claim_name="client_id")
        self.expect_rejected(token, f'its iss is "{issuer}"')
        self.cluster.reload(sasl_oauthbearer_expected_issuer=issuer)
        self.expect_rejected(token, "its client_id (sasl_oauthbearer_sub_claim_name) is missing")
        self.cluster.reload(sasl_oauthbearer_sub_claim_name="preferred_username")
        self.expect_accepted(token)

    def test_a_token_is_accepted_with_tls_or_when_plaintext_is_allowed(self):
        authority, token = Authority(self.directory / "ca"), self.provider.token()
        certificate, key = authority.issue("broker")
        self.configure(sasl_oauthbearer_allow_plaintext=False, client_tls="allowed",
                       client_tls_cert=certificate, client_tls_key=key)
        self.expect_rejected(token, "OAUTHBEARER requires TLS")
        with Wire(self.cluster[1].kafka) as client:
            client.socket = ssl.create_default_context(cafile=authority.file).wrap_socket(
                client.socket, server_hostname=self.cluster[1].host)
            client.stream = client.socket.makefile("rb")
            self.assertIsNotNone(authenticate(client, token))
        self.cluster.reload(sasl_oauthbearer_allow_plaintext=True)
        self.expect_accepted(token)

    def test_a_client_that_authenticates_again_keeps_its_connection(self):
        self.configure(connections_max_reauth_ms=2000)
        token = self.provider.token()
        self.expect_accepted(token)
        with Wire(self.cluster[1].kafka) as upgraded, Wire(self.cluster[1].kafka) as old:
            self.assertTrue(authenticate(upgraded, token) and authenticate(old, token))
            until("the session to expire", lambda: not is_served(old))
            self.cluster.wait_for_log("its SASL session has expired")
            self.assertTrue(authenticate(upgraded, token) and is_served(upgraded))

    def test_check_config_names_the_cause_of_missing_or_stale_keys(self):
        self.configure()
        self.expect_accepted(self.provider.token())
        self.provider.is_down = True
        self.provider.rotate()
        self.expect_alert("WalrusOAuthKeysStale", {"> 900": "> 0"})
        self.expect_finding("^oauth_keys_unavailable: .*`walrusd --check-config`")
        self.cluster.wait_for_log(f"cannot fetch the keys for OAUTHBEARER.*{self.provider.issuer}")
        self.assertRegex(self.cluster[1].check_config().stderr, r"\b503\b")
        self.provider.is_down = False
        self.expect_no_alert("WalrusOAuthKeysStale", {"> 900": "> 0"},
                             during=lambda: self.expect_accepted(self.provider.token()))

        keys, self.provider.keys = self.provider.keys, []
        self.expect_alert("WalrusOAuthKeysMissing")
        self.assertRegex(self.cluster[1].check_config().stderr, "no .*key")
        self.provider.keys = keys
        self.expect_no_alert("WalrusOAuthKeysMissing")
        self.expect_no_finding()


if __name__ == "__main__":
    main()
