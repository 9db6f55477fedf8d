"""Prints a key set and tokens that joserfc signed, as JSON, for JWTVerifierTests."""

import json
import warnings

from joserfc import jwt
from joserfc.jwk import ECKey, OKPKey, RSAKey

warnings.simplefilter("ignore")  # It warns of the weak key, and of the name EdDSA.
CLAIMS = {"iss": "issuer", "aud": "api", "sub": "ada", "exp": 4_000_000_000}
published = [{"kty": "oct", "kid": "secret", "k": "AAAA"}, {"kty": "RSA", "n": 5}, {"kty": "EC", "crv": "P-256"}, 7]


def sign(name, algorithm, key, **members):
    published.append({**key.as_dict(private=False), "kid": name, **members})
    return jwt.encode({"alg": algorithm, "kid": name}, CLAIMS, key, algorithms=[algorithm])


rsa, edwards = RSAKey.generate_key(2048), OKPKey.generate_key("Ed25519")
keys = {f"{family}{bits}": rsa for family in ("RS", "PS") for bits in (256, 384, 512)}
keys |= {name: ECKey.generate_key(curve) for name, curve in (("ES256", "P-256"), ("ES384", "P-384"), ("ES512", "P-521"))}
keys |= {"EdDSA": edwards, "Ed25519": edwards}
valid = {algorithm: sign(algorithm, algorithm, key) for algorithm, key in keys.items()}
invalid = {
    "a weak key": sign("weak", "RS256", RSAKey.generate_key(1024)),
    "a key for encryption": sign("use", "RS256", rsa, use="enc"),
    "a key for other operations": sign("ops", "RS256", rsa, key_ops=["encrypt"]),
    "a key for another algorithm": sign("alg", "RS256", rsa, alg="PS256"),
    "a key of another type": jwt.encode({"alg": "RS256", "kid": "ES256"}, CLAIMS, rsa),
}
print(json.dumps({"set": {"keys": published}, "valid": valid, "invalid": invalid}))
