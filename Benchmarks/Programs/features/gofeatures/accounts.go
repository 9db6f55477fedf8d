package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"math/big"
	"net/http"
	"time"

	"github.com/golang-jwt/jwt"
	"github.com/jackc/pgx/v4"
	"github.com/jackc/pgx/v4/pgxpool"
	"golang.org/x/crypto/scrypt"
)

const accountSchema = `
CREATE TABLE IF NOT EXISTS users (name TEXT PRIMARY KEY, salt BYTEA NOT NULL, hash BYTEA NOT NULL);
CREATE TABLE IF NOT EXISTS sessions (id TEXT PRIMARY KEY, user_id TEXT NOT NULL, refresh_digest BYTEA NOT NULL UNIQUE,
    expires_at TIMESTAMPTZ NOT NULL);`

const (
	saltBytes       = 16
	accessLifetime  = 15 * time.Minute
	refreshLifetime = 30 * 24 * time.Hour
)

type credentials struct{ Name, Password string }

// accounts signs its tokens with a key that lasts as long as the process.
type accounts struct {
	pool *pgxpool.Pool
	key  *ecdsa.PrivateKey
}

func newAccounts(pool *pgxpool.Pool) (*accounts, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	return &accounts{pool, key}, err
}

// derive has the parameters of PasswordHash.Cost.owasp, which is the default of Apus.
func derive(password string, salt []byte) ([]byte, error) {
	return scrypt.Key([]byte(password), salt, 1<<14, 8, 5, 32)
}

func (a *accounts) signUp(ctx context.Context, input credentials) (any, error) {
	salt := make([]byte, saltBytes)
	rand.Read(salt)
	hash, err := derive(input.Password, salt)
	if err != nil {
		return nil, err
	}
	_, err = a.pool.Exec(ctx, "INSERT INTO users VALUES ($1, $2, $3)", input.Name, salt, hash)
	return nil, err
}

func (a *accounts) logIn(ctx context.Context, input credentials) (any, error) {
	var salt, stored []byte
	err := a.pool.QueryRow(ctx, "SELECT salt, hash FROM users WHERE name = $1", input.Name).Scan(&salt, &stored)
	// An unknown name takes as long as a wrong password.
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return nil, err
	}
	hash, err := derive(input.Password, salt)
	if err != nil {
		return nil, err
	}
	if subtle.ConstantTimeCompare(hash, stored) != 1 {
		return nil, problem(http.StatusUnauthorized)
	}
	return a.beginSession(ctx, input.Name)
}

func (a *accounts) beginSession(ctx context.Context, name string) (any, error) {
	id, refreshToken, now := rand.Text(), rand.Text(), time.Now()
	digest := sha256.Sum256([]byte(refreshToken))
	_, err := a.pool.Exec(ctx, "INSERT INTO sessions VALUES ($1, $2, $3, $4)",
		id, name, digest[:], now.Add(refreshLifetime))
	if err != nil {
		return nil, err
	}
	accessToken, err := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{
		"iss": "accounts", "aud": "accounts", "sub": name, "sid": id,
		"iat": now.Unix(), "exp": now.Add(accessLifetime).Unix(),
	}).SignedString(a.key)
	return map[string]any{
		"access_token": accessToken, "refresh_token": refreshToken, "token_type": "Bearer",
		"expires_in": accessLifetime.Seconds(),
	}, err
}

func (a *accounts) publicKeys(*http.Request) (any, error) {
	text := func(number *big.Int) string {
		return base64.RawURLEncoding.EncodeToString(number.FillBytes(make([]byte, 32)))
	}
	key := map[string]string{"kty": "EC", "crv": "P-256", "x": text(a.key.X), "y": text(a.key.Y)}
	return map[string]any{"keys": []any{key}}, nil
}
