package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log"
	"math/big"
	"net/http"
	"os"

	"github.com/golang-jwt/jwt"
)

// logins signs up a user for each client, and returns their logins.
func (g generator) logins() []*sample {
	client := connect(0)
	key := client.sessionKey()
	withPassword := func(path, name, password string) *sample {
		request := post(path, map[string]string{"name": name, "password": password}, nil)
		request.isAnonymous = true
		return request
	}
	samples := make([]*sample, *clientCount)
	for i := range samples {
		// The warm-up has the same seed and the same database.
		name, password := fmt.Sprintf("member-%d-%d", os.Getpid(), i), g.text(4, 4)
		client.perform(withPassword("/accounts", name, password))
		samples[i] = withPassword("/auth/login", name, password)
		samples[i].verify = func(response []byte) error { return verifySession(response, name, key) }
		if i > 0 {
			continue
		}
		if status, _ := client.exchange(withPassword("/auth/login", name, "wrong")); status != http.StatusUnauthorized {
			log.Fatalf("a wrong password has got the status %d", status)
		}
	}
	return samples
}

// sessionKey returns the public key with which the server signs its access tokens.
func (c *connection) sessionKey() *ecdsa.PublicKey {
	var set struct{ Keys [1]struct{ X, Y string } }
	check(json.Unmarshal(c.perform(&sample{method: "GET", path: "/.well-known/jwks.json", isAnonymous: true}), &set))
	number := func(text string) *big.Int {
		digits, err := base64.RawURLEncoding.DecodeString(text)
		check(err)
		return new(big.Int).SetBytes(digits)
	}
	return &ecdsa.PublicKey{Curve: elliptic.P256(), X: number(set.Keys[0].X), Y: number(set.Keys[0].Y)}
}

func verifySession(response []byte, name string, key *ecdsa.PublicKey) error {
	var session struct {
		AccessToken  string `json:"access_token"`
		RefreshToken string `json:"refresh_token"`
	}
	if err := json.Unmarshal(response, &session); err != nil {
		return err
	}
	var claims jwt.RegisteredClaims
	if _, err := jwt.ParseWithClaims(session.AccessToken, &claims, func(*jwt.Token) (any, error) { return key, nil }); err != nil {
		return err
	}
	if claims.Subject != name || session.RefreshToken == "" {
		return fmt.Errorf("expected the tokens of %s", name)
	}
	return nil
}
