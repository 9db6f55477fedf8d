package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"math/big"
	"os"
	"time"

	"github.com/golang-jwt/jwt"
)

// createKeys writes the public key of an issuer that exists only for this run, and the tokens of 1,000 users.
func createKeys() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	text := func(number *big.Int) string {
		return base64.RawURLEncoding.EncodeToString(number.FillBytes(make([]byte, 32)))
	}
	set := fmt.Sprintf(`{"keys":[{"kty":"EC","crv":"P-256","alg":"ES256","use":"sig","kid":"1","x":%q,"y":%q}]}`,
		text(key.X), text(key.Y))
	check(os.WriteFile("keys.json", []byte(set), 0o600))

	var lines []byte
	for user := 0; user < 1000; user++ {
		token := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{
			"iss": "https://login.invalid", "aud": "features", "sub": fmt.Sprint("user-", user),
			"iat": time.Now().Unix(), "exp": time.Now().Add(24 * time.Hour).Unix(),
		})
		token.Header["kid"] = "1"
		signed, err := token.SignedString(key)
		check(err)
		lines = fmt.Appendln(lines, signed)
	}
	check(os.WriteFile("tokens.txt", lines, 0o600))
}
