"""A certificate for the servers of PostgreSQL and etcd."""

import pathlib
import subprocess


def create(directory: pathlib.Path) -> tuple[pathlib.Path, pathlib.Path]:
    """Returns the certificate, which is also its own CA, and the key.

    It has the same curve as the certificates of `multiraftctl security init`.
    """
    certificate, key = directory / "tls.crt", directory / "tls.key"
    subprocess.run(["openssl", "req", "-x509", "-noenc", "-subj", "/CN=127.0.0.1",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-newkey", "ec",
                    "-pkeyopt", "ec_paramgen_curve:P-256", "-out", str(certificate),
                    "-keyout", str(key)], check=True, capture_output=True)
    return certificate, key
