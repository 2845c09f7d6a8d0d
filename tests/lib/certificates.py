"""A certificate authority for one test, made with the openssl program."""

import dataclasses
import pathlib
import ssl
import subprocess


@dataclasses.dataclass(frozen=True)
class Certificates:
    """One certificate for loopback that serves as a server's and as a client's. Unless asked for it has no common name: etcd
    takes that for a user's."""

    ca: pathlib.Path
    cert: pathlib.Path
    key: pathlib.Path

    def client_context(self):
        context = ssl.create_default_context(cafile=self.ca)
        context.load_cert_chain(self.cert, self.key)
        return context

    def replace_with(self, new):
        """As tools that renew certificates do it: the files of `new` take the names of these."""
        for source, target in zip(dataclasses.astuple(new), dataclasses.astuple(self)):
            source.replace(target)


def make(directory, names="IP:127.0.0.1,DNS:localhost", authority=None, subject="/O=gatehouse"):
    """`names` are the certificate's; `authority` are certificates whose authority signs it, else there is a new one."""
    directory = pathlib.Path(directory)
    directory.mkdir(parents=True, exist_ok=True)
    made = Certificates(directory / "ca.pem", directory / "cert.pem", directory / "key.pem")
    if authority:
        made = dataclasses.replace(made, ca=authority.ca)
    ca_key = made.ca.with_name("ca-key.pem")
    request, extensions = directory / "request.pem", directory / "extensions"
    extensions.write_text(f"subjectAltName={names}\nextendedKeyUsage=serverAuth,clientAuth\n")
    new_key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
    new_authority = ["req", "-x509", *new_key, "-keyout", ca_key, "-out", made.ca, "-days", "2", "-subj", "/CN=test authority",
                     "-addext", "keyUsage=critical,keyCertSign,cRLSign"]
    for command in (*([] if authority else [new_authority]),
                    ["req", *new_key, "-keyout", made.key, "-out", request, "-subj", subject],
                    ["x509", "-req", "-in", request, "-CA", made.ca, "-CAkey", ca_key, "-CAcreateserial", "-days", "2",
                     "-extfile", extensions, "-out", made.cert]):
        subprocess.run(["openssl", *command], check=True, capture_output=True)
    return made


def empty_crl(made):
    """A revocation list of the authority of `made`."""
    index, config, crl = (made.ca.with_name(name) for name in ("crl-index", "crl-config", "crl.pem"))
    index.write_text("")
    config.write_text(f"[ca]\ndefault_ca=c\n[c]\ndatabase={index}\ndefault_md=sha256\n")
    subprocess.run(["openssl", "ca", "-gencrl", "-config", config, "-crldays", "2", "-cert", made.ca,
                    "-keyfile", made.ca.with_name("ca-key.pem"), "-out", crl], check=True, capture_output=True)
    return crl
