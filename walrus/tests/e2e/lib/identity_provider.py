"""An OpenID Connect provider on loopback.  A test can rotate its keys and make it fail."""

import base64
import json
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs

CLIENT_ID, CLIENT_SECRET = "billing", "test-secret"


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments: str | Path, data: bytes | None = None) -> bytes:
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True,
                          check=True).stdout


class IdentityProvider:
    def __init__(self, directory: str):
        self.directory = Path(directory)
        self.keys: list[dict[str, str]] = []
        self.is_down, self.lifetime_s, self.issued = False, 600, 0
        self.token_forms: list[dict[str, list[str]]] = []  # One for each request for a token.
        self.rotate()
        provider = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                form = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
                if self.path == "/token":
                    provider.token_forms.append(parse_qs(form, keep_blank_values=True))
                status, document = provider.respond(self.path, self.headers.get("Authorization"))
                body = json.dumps(document).encode()
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def do_POST(self) -> None:
                self.do_GET()

            def log_message(self, format: str, *_: object) -> None:
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.issuer = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.02,)).start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()

    def rotate(self) -> None:
        """Adds a key, which signs all further tokens."""
        name = f"key{len(list(self.directory.glob('key*')))}"
        file = self.directory / name
        openssl("genrsa", "-out", file, "2048")
        modulus = openssl("rsa", "-in", file, "-noout", "-modulus").decode().split("=")[1]
        self.keys = [*self.keys, {"kty": "RSA", "kid": name, "e": "AQAB",
                                  "n": base64url(bytes.fromhex(modulus))}]

    def token(self, **changes: object) -> str:
        key = self.keys[-1]["kid"]
        claims = {"iss": self.issuer, "aud": "walrus", "sub": CLIENT_ID,
                  "exp": int(time.time()) + self.lifetime_s, **changes}
        signed = ".".join(base64url(json.dumps(part).encode())
                          for part in ({"alg": "RS256", "kid": key}, claims))
        signature = openssl("dgst", "-sha256", "-sign", self.directory / key, data=signed.encode())
        return f"{signed}.{base64url(signature)}"

    def respond(self, path: str, authorization: str | None) -> tuple[int, object]:
        if self.is_down:
            return 503, {}
        if path == "/keys":
            return 200, {"keys": self.keys}
        if path != "/token":
            return 200, {"issuer": self.issuer, "jwks_uri": f"{self.issuer}/keys"}
        credentials = base64.b64encode(f"{CLIENT_ID}:{CLIENT_SECRET}".encode()).decode()
        if authorization != f"Basic {credentials}":
            return 401, {"error": "invalid_client"}
        self.issued += 1
        return 200, {"access_token": self.token(), "expires_in": self.lifetime_s}
