"""Certificates and CRLs with arbitrary extensions, made with the openssl program, and a client that presents them."""

import dataclasses
import http.client
import itertools
import pathlib
import ssl
import subprocess
import time
from collections.abc import Iterable

from tests.e2e import support
from tests.lib import cluster

ENGINES = ("mbedtls", "openssl")
P256 = "ec -pkeyopt ec_paramgen_curve:prime256v1"
CA = "basicConstraints=critical,CA:true"
LOOPBACK = "subjectAltName=IP:127.0.0.1"
_serials = itertools.count(0x8000)  # the high bit makes DER add a zero byte


def member_program(engine: str) -> pathlib.Path:
    return cluster.server_binary(cluster.OURS).parent / engine / "gatehouse-member"


def proxy_program(engine: str) -> pathlib.Path:
    return pathlib.Path(support.PROXY).parent / engine / "gatehouse-proxy"


def openssl(*words: object, given: bytes = b"") -> bytes:
    done = subprocess.run(["openssl", *map(str, words)], input=given, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


def validity(days: int) -> list[str]:
    """Options of `openssl x509`. Recent versions refuse a negative -days, and older ones cannot set dates."""
    if days >= 0 or "-not_after" not in subprocess.getoutput("openssl x509 -help"):
        return ["-days", str(days)]
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + day * 86400)) for day in (days - 1, days))
    return ["-not_before", start, "-not_after", end]


def write(content: bytes) -> pathlib.Path:
    path = support.WORK / f"{next(_serials)}.pem"
    path.write_bytes(content)
    return path


@dataclasses.dataclass(frozen=True)
class Certificate:
    file: pathlib.Path
    key: pathlib.Path
    serial: int


def issue(issuer: Certificate | None, *extensions: str, name: str = "", key: str | pathlib.Path = P256, days: int = 30,
          digest: str = "") -> Certificate:
    """Self-signed without an issuer. `key` is a file to reuse or an argument of -newkey."""
    serial = next(_serials)
    key_file = key if isinstance(key, pathlib.Path) else write(b"")
    source = ["-key", key] if isinstance(key, pathlib.Path) else ["-newkey", *key.split(), "-nodes", "-keyout", key_file]
    request = openssl("req", "-new", *source, "-subj", f"/CN={name or serial}")
    signer = ["-CA", issuer.file, "-CAkey", issuer.key] if issuer else ["-key", key_file]
    pem = openssl("x509", "-req", *signer, "-set_serial", serial, *validity(days), *([f"-{digest}"] if digest else []),
                  "-extfile", write("\n".join(extensions).encode()), given=request)
    return Certificate(write(pem), key_file, serial)


def bundle(certificates: Iterable[Certificate]) -> pathlib.Path:
    return write(b"".join(each.file.read_bytes() for each in certificates))


def crl(issuer: Certificate, revoked: Iterable[Certificate], extensions: str = "", days: int = 9) -> pathlib.Path:
    """In DER, which every release of etcd reads."""
    index = write("".join(f"R\t400101000000Z\t200101000000Z\t{each.serial:X}\tunknown\t/O=x\n" for each in revoked).encode())
    config = write(f"[ca]\ndefault_ca=c\n[c]\ndatabase={index}\ndefault_md=sha256\ncrl_extensions=e\n"
                   f"[e]\nauthorityKeyIdentifier=keyid\n{extensions}\n".encode())
    pem = openssl("ca", "-gencrl", "-config", config, "-crldays", days, "-cert", issuer.file, "-keyfile", issuer.key)
    return write(openssl("crl", "-outform", "DER", given=pem))


def presenting(chain: list[Certificate], server: bool = False) -> ssl.SSLContext:
    """Sends the chain as it is, however weak, and does not verify the other side."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain(bundle(chain), chain[0].key)
    return context


def refusal(port: int, context: ssl.SSLContext) -> str:
    """Empty if the server answers a request, otherwise the error."""
    connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=support.CALL_TIMEOUT_S)
    try:
        connection.request("GET", "/version")
        connection.getresponse().read()
    except (ssl.SSLError, ConnectionResetError, BrokenPipeError) as error:
        return repr(error)
    finally:
        connection.close()
    return ""


class Member(cluster.Member):
    """A single member that requires certificates on its client port and its peer port. Not yet started."""

    def __init__(self, case: support.Case, program: pathlib.Path, own: Certificate, trusted: pathlib.Path,
                 *flags: str, revoked: pathlib.Path | None = None) -> None:
        ports = [cluster.free_port() for _ in range(3)]
        self.ports = {"client": ports[0], "peer": ports[1]}
        for side in ("", "peer-"):
            flags += (f"--{side}cert-file={own.file}", f"--{side}key-file={own.key}", f"--{side}trusted-ca-file={trusted}",
                      f"--{side}client-cert-auth")
        if revoked:
            flags += (f"--client-crl-file={revoked}", f"--peer-crl-file={revoked}")
        super().__init__(program, "m", ports, f"m=https://127.0.0.1:{ports[1]}", case.scratch(), flags, None)
        self.argv[:] = [word.replace("http:", "https:") if word in (self.client_url, self.peer_url) else word
                        for word in self.argv]
        case.keep(self)
