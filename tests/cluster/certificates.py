"""An operator's own authority, for certificates that `multiraftctl` would not make."""

import copy
import datetime
import hashlib
import ipaddress
import pathlib
import ssl

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

BOTH_USAGES = (ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH)
P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551


class Pair:
    """A certificate with its key. Without an `issuer` it is a root."""

    def __init__(
        self,
        name: str,
        issuer: "Pair | None" = None,
        days: float = 100,
        is_authority: bool = False,
        usages: tuple[x509.ObjectIdentifier, ...] = BOTH_USAGES,
        age_days: float = 10,
        may_sign: bool = True,
        has_issuer_key_id: bool = True,
    ) -> None:
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
        signer = issuer or self
        is_authority = is_authority or issuer is None
        now = datetime.datetime.now(datetime.timezone.utc)
        builder = x509.CertificateBuilder(
            signer.subject,
            self.subject,
            self.key.public_key(),
            x509.random_serial_number(),
            now - datetime.timedelta(days=age_days),
            now + datetime.timedelta(days=days),
        )
        extensions: list[x509.ExtensionType] = [
            x509.SubjectKeyIdentifier.from_public_key(self.key.public_key()),
            x509.KeyUsage(may_sign, False, not may_sign, False, False, is_authority, *[False] * 3),
        ]
        if has_issuer_key_id:
            issuer_key = signer.key.public_key()
            extensions.append(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key))
        if not is_authority:
            hosts = [x509.DNSName(name), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]
            extensions += [x509.SubjectAlternativeName(hosts), x509.ExtendedKeyUsage(usages)]
        for extension in extensions:
            builder = builder.add_extension(extension, critical=False)
        builder = builder.add_extension(x509.BasicConstraints(is_authority, None), critical=True)
        self.certificate = builder.sign(signer.key, hashes.SHA256())
        self.pem: bytes = self.certificate.public_bytes(serialization.Encoding.PEM)
        self.chain: bytes = self.pem + (issuer.chain if issuer else b"")

    @property
    def key_pem(self) -> bytes:
        return self.key.private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.TraditionalOpenSSL,
            serialization.NoEncryption(),
        )

    @property
    def fingerprint(self) -> str:
        form = serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
        return hashlib.sha256(self.key.public_key().public_bytes(*form)).hexdigest()

    def with_other_signature(self) -> "Pair":
        """The same certificate in other bytes: if (r, s) is an ECDSA signature, so is (r, -s)."""
        r, s = utils.decode_dss_signature(self.certificate.signature)
        signature = utils.encode_dss_signature(r, P256_ORDER - s)
        der = self.certificate.public_bytes(serialization.Encoding.DER)
        signature_at = len(der) - len(self.certificate.signature) - 3
        body = der[4:signature_at] + bytes([3, len(signature) + 1, 0]) + signature
        twin = copy.copy(self)
        twin.pem = ssl.DER_cert_to_PEM_cert(der[:2] + len(body).to_bytes(2, "big") + body).encode()
        twin.chain = self.chain.replace(self.pem, twin.pem)
        return twin

    def write(self, folder: pathlib.Path, name: str = "tls") -> tuple[pathlib.Path, pathlib.Path]:
        (folder / f"{name}.crt").write_bytes(self.chain)
        (folder / f"{name}.key").write_bytes(self.key_pem)
        return folder / f"{name}.crt", folder / f"{name}.key"
