#!/usr/bin/env python3
"""Compares walrusd's signatures with botocore's, for each source of credentials.

One mock on loopback plays the S3 API, the Security Token Service, and the metadata services of a
container and of an instance.
"""

import hashlib
import json
import re
import unittest
from base64 import b64decode
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.parse import parse_qs, unquote, urlsplit
from xml.sax.saxutils import escape

from botocore.auth import S3SigV4Auth  # type: ignore
from botocore.awsrequest import AWSRequest  # type: ignore
from botocore.credentials import Credentials  # type: ignore

from buckets import KEYS
from lib.server_case import ServerCase
from lib.walrusd_process import run_walrusd

TEMPORARY = Credentials("temporary", "temporary/secret+", "session/token+=")
EXPIRATION = "2099-01-01T00:00:00Z"
AS_JSON = json.dumps({"AccessKeyId": TEMPORARY.access_key, "SecretAccessKey": TEMPORARY.secret_key,
                      "Token": TEMPORARY.token, "Expiration": EXPIRATION})
AS_XML = (f"<Response><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>temporary"
          f"</AccessKeyId><SecretAccessKey>{TEMPORARY.secret_key}</SecretAccessKey><SessionToken>"
          f"{TEMPORARY.token}</SessionToken><Expiration>{EXPIRATION}</Expiration></Credentials>"
          f"</AssumeRoleWithWebIdentityResult></Response>")


class Mock(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.objects: dict[str, bytes] = {}
        self.requests: list[tuple[AWSRequest, str]] = []  # With the Authorization header.


class Handler(BaseHTTPRequestHandler):
    server: Mock

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        serve = self.serve_s3 if self.path.startswith("/bucket") else self.serve_credentials
        status, content = serve(body)
        content = content.encode() if isinstance(content, str) else content
        self.send_response(status)
        self.send_header("content-length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_PUT = do_POST = do_DELETE = do_GET

    def serve_credentials(self, body: bytes) -> tuple[int, str | bytes]:
        if self.path == "/sts" and parse_qs(body.decode())["WebIdentityToken"] == ["web+token"]:
            return 200, AS_XML
        if self.path == "/container" and self.headers["authorization"] == "container-token":
            return 200, AS_JSON
        if self.path == "/latest/api/token" and self.command == "PUT":
            return 200, "metadata-token"
        if self.headers["x-aws-ec2-metadata-token"] == "metadata-token":
            return 200, AS_JSON if self.path.endswith("/broker-role") else "broker-role"
        return 401, ""

    def serve_s3(self, body: bytes) -> tuple[int, str | bytes]:
        authorization = self.headers["authorization"]
        signed = re.findall(r"SignedHeaders=([^,]*)", authorization)[0].split(";")
        signed += [name for name in self.headers if name.lower().startswith("x-amz-")]
        self.server.requests.append((
            AWSRequest(self.command, self.server.url + self.path,
                       {name.lower(): self.headers[name] for name in signed}, body), authorization))
        url, objects = urlsplit(self.path), self.server.objects
        key = unquote(url.path).removeprefix("/bucket").removeprefix("/")
        if not key:
            prefix = parse_qs(url.query)["prefix"][0]
            return 200, "<ListBucketResult>%s</ListBucketResult>" % "".join(
                f"<Contents><Key>{escape(name)}</Key><Size>{len(content)}</Size></Contents>"
                for name, content in objects.items() if name.startswith(prefix))
        if self.command == "PUT":
            if key in objects and self.headers["if-none-match"]:
                return 412, ""
            objects[key] = body
            return 200, ""
        if self.command == "DELETE":
            objects.pop(key, None)
            return 204, ""
        if key not in objects:
            return 404, "<Error><Code>NoSuchKey</Code></Error>"
        if wanted := re.findall(r"\d+", self.headers.get("range", "")):
            return 206, objects[key][int(wanted[0]):int(wanted[1]) + 1]
        return 200, objects[key]


class Signatures(ServerCase):
    def setUp(self) -> None:
        super().setUp()
        self.mock = self.enterContext(Mock())
        Thread(target=self.mock.serve_forever, args=(0.01,)).start()
        self.addCleanup(self.mock.shutdown)

    def check_config(self, *flags: str, **environment: str) -> tuple[int, str]:
        done = run_walrusd("--check-config", f"--data-dir={self.data_dir}", *flags,
                           "--object-store=s3://bucket/a b+c=d&é~/x",
                           f"--object-store-endpoint={self.mock.url}", **environment)
        return done.returncode, done.stderr

    def assert_signs_with(self, credentials: Credentials, region: str = "us-east-1",
                          *flags: str, **environment: str) -> None:
        code, stderr = self.check_config(*flags, **environment)
        self.assertEqual(code, 0, stderr)
        self.assertEqual({request.method for request, _ in self.mock.requests},
                         {"GET", "PUT", "DELETE"})
        signer = S3SigV4Auth(credentials, "s3", region)
        for request, authorization in self.mock.requests:
            self.assertEqual(request.headers["x-amz-content-sha256"], "UNSIGNED-PAYLOAD")
            if request.data:  # The signature covers the body through this header.
                self.assertEqual(b64decode(request.headers["content-md5"]),
                                 hashlib.md5(request.data).digest())
            self.assertEqual(request.headers["x-amz-security-token"], credentials.token)
            request.context["timestamp"] = request.headers["x-amz-date"]
            text = signer.string_to_sign(request, signer.canonical_request(request))
            signer._inject_signature_to_request(request, signer.signature(text, request))
            self.assertEqual(authorization.replace(" ", ""),
                             request.headers["authorization"].replace(" ", ""))

    def test_keys_from_the_environment_with_a_kms_key(self) -> None:
        self.assert_signs_with(Credentials(*KEYS.values()), "eu-west-1",
                               "--object-store-kms-key-id=alias/history", AWS_REGION="eu-west-1",
                               **KEYS)
        self.assertIn("alias/history", [
            request.headers["x-amz-server-side-encryption-aws-kms-key-id"]
            for request, _ in self.mock.requests])

    def test_keys_in_the_files_of_a_mounted_secret(self) -> None:
        files = {f"{name}_FILE": self.write(name, f"{value}\n") for name, value in KEYS.items()}
        self.assert_signs_with(Credentials(*KEYS.values()), "eu-west-1", AWS_REGION="eu-west-1",
                               AWS_SESSION_TOKEN_FILE=f"{self.directory}/absent", **files)

    def test_a_profile_in_files_that_an_editor_on_windows_saved(self) -> None:
        keys = ("\ufeff[default]\r\naws_access_key_id=other\r\naws_secret_access_key=other\r\n"
                "; comment\r\n[prod]\r\naws_access_key_id = id\r\naws_secret_access_key = se=t\r\n")
        self.assert_signs_with(
            Credentials("id", "se=t"), "sa-east-1", AWS_PROFILE="prod",
            AWS_SHARED_CREDENTIALS_FILE=self.write("credentials", keys),
            AWS_CONFIG_FILE=self.write("config", "[profile prod]\nregion = sa-east-1\n"))

    def test_a_web_identity_token(self) -> None:
        self.assert_signs_with(TEMPORARY, AWS_ENDPOINT_URL_STS=self.mock.url + "/sts",
                               AWS_ROLE_ARN="arn:aws:iam::1:role/broker",
                               AWS_WEB_IDENTITY_TOKEN_FILE=self.write("token", "web+token\n"))

    def test_the_role_of_a_container(self) -> None:
        self.assert_signs_with(TEMPORARY, AWS_CONTAINER_AUTHORIZATION_TOKEN="container-token",
                               AWS_CONTAINER_CREDENTIALS_FULL_URI=self.mock.url + "/container")

    def test_the_role_of_an_instance(self) -> None:
        self.assert_signs_with(TEMPORARY, AWS_EC2_METADATA_SERVICE_ENDPOINT=self.mock.url,
                               AWS_EC2_METADATA_DISABLED="false")

    def test_without_credentials_the_error_says_where_to_put_them(self) -> None:
        code, stderr = self.check_config()
        self.assertEqual((code, self.mock.requests), (78, []))
        self.assertIn("set AWS_ACCESS_KEY_ID", stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
