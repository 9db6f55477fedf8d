package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/base64"
	"encoding/json"
	"errors"
	"math/big"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt"
)

type userKey struct{}

// An authenticator checks each token's signature only once, as Apus does.
// Otherwise, that would be most of the cost of a GET.
type authenticator struct {
	key      *ecdsa.PublicKey
	verified sync.Map
}

func newAuthenticator(path string) (*authenticator, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var set struct{ Keys [1]struct{ X, Y string } }
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, err
	}
	x, errX := base64.RawURLEncoding.DecodeString(set.Keys[0].X)
	y, errY := base64.RawURLEncoding.DecodeString(set.Keys[0].Y)
	key := &ecdsa.PublicKey{Curve: elliptic.P256(), X: new(big.Int).SetBytes(x), Y: new(big.Int).SetBytes(y)}
	return &authenticator{key: key}, errors.Join(errX, errY)
}

func (a *authenticator) require(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		claims := a.claims(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		if claims == nil || !claims.VerifyExpiresAt(time.Now(), true) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), userKey{}, claims.Subject)))
	}
}

// allow also admits a request without a token.
func (a *authenticator) allow(next http.Handler) http.HandlerFunc {
	checked := a.require(next)
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "" {
			next.ServeHTTP(w, r)
		} else {
			checked(w, r)
		}
	}
}

func (a *authenticator) claims(token string) *jwt.RegisteredClaims {
	if known, ok := a.verified.Load(token); ok {
		return known.(*jwt.RegisteredClaims)
	}
	claims := new(jwt.RegisteredClaims)
	key := func(*jwt.Token) (any, error) { return a.key, nil }
	_, err := jwt.ParseWithClaims(token, claims, key, jwt.WithValidMethods([]string{"ES256"}))
	if err != nil || !claims.VerifyIssuer("https://login.invalid", true) || !claims.VerifyAudience("features", true) {
		return nil
	}
	a.verified.Store(token, claims)
	return claims
}

func user(ctx context.Context) string { return ctx.Value(userKey{}).(string) }
