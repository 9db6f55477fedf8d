// The Shop's tables, and the statements of an order.

package main

import (
	"strings"
)

var schemas = map[string]string{
	"cart": `CREATE TABLE carts (user_id TEXT PRIMARY KEY, version BIGINT NOT NULL);
CREATE TABLE cart_lines (user_id TEXT NOT NULL, product_id TEXT NOT NULL, quantity BIGINT NOT NULL CHECK (quantity > 0), position BIGINT NOT NULL, PRIMARY KEY (user_id, product_id));
CREATE TABLE checkouts (order_id TEXT PRIMARY KEY, user_id TEXT NOT NULL, state TEXT NOT NULL CHECK (state IN ('taken', 'restored')), created_at BIGINT NOT NULL);
CREATE TABLE checkout_lines (order_id TEXT NOT NULL, product_id TEXT NOT NULL, quantity BIGINT NOT NULL CHECK (quantity > 0), position BIGINT NOT NULL, PRIMARY KEY (order_id, product_id));`,
	"inventory": `CREATE TABLE products (id TEXT PRIMARY KEY, name TEXT NOT NULL, description TEXT NOT NULL, price BIGINT NOT NULL CHECK (price >= 0), currency TEXT NOT NULL, position BIGINT NOT NULL, initial BIGINT NOT NULL CHECK (initial >= 0), available BIGINT NOT NULL CHECK (available >= 0), reserved BIGINT NOT NULL CHECK (reserved >= 0), sold BIGINT NOT NULL CHECK (sold >= 0), CHECK (initial = available + reserved + sold));
CREATE TABLE reservations (order_id TEXT PRIMARY KEY, state TEXT NOT NULL CHECK (state IN ('held', 'committed', 'expired', 'released')), fencing_token BIGINT NOT NULL, expires_at BIGINT, updated_at BIGINT NOT NULL);
CREATE TABLE reservation_lines (order_id TEXT NOT NULL, product_id TEXT NOT NULL, quantity BIGINT NOT NULL CHECK (quantity > 0), PRIMARY KEY (order_id, product_id));
CREATE INDEX reservations_by_expiry ON reservations (expires_at) WHERE state = 'held';
CREATE TABLE stock_line (order_id TEXT PRIMARY KEY, product_id TEXT NOT NULL); CREATE INDEX stock_line_by_product ON stock_line (product_id, order_id);
INSERT INTO products VALUES ('sky-notebook', 'Sky notebook', 'Ninety-six pages for what flies over, with a key to the silhouettes.', 1290, 'EUR', 0, 100000000, 100000000, 0, 0);`,
	"payment": `CREATE TABLE cards (token_digest TEXT PRIMARY KEY, sealed_number BLOB NOT NULL, last_four TEXT NOT NULL, fingerprint TEXT NOT NULL, expires_at BIGINT NOT NULL);
CREATE INDEX cards_by_expiry ON cards (expires_at);
CREATE TABLE charges (order_id TEXT PRIMARY KEY, state TEXT NOT NULL CHECK (state IN ('pending', 'approved', 'declined', 'refunded', 'cancelled')), amount BIGINT NOT NULL CHECK (amount >= 0), currency TEXT NOT NULL, last_four TEXT NOT NULL, card_fingerprint TEXT NOT NULL, silences BIGINT NOT NULL, fencing_token BIGINT NOT NULL, created_at BIGINT NOT NULL, updated_at BIGINT NOT NULL);
CREATE TABLE ledger (id TEXT PRIMARY KEY, order_id TEXT NOT NULL, kind TEXT NOT NULL CHECK (kind IN ('charge', 'refund')), amount BIGINT NOT NULL, currency TEXT NOT NULL, created_at BIGINT NOT NULL, UNIQUE (order_id, kind), CHECK ((kind = 'charge' AND amount > 0) OR (kind = 'refund' AND amount < 0)));`,
	"orders": `CREATE TABLE orders (id TEXT PRIMARY KEY, user_id TEXT NOT NULL, status TEXT NOT NULL CHECK (status IN ('pending', 'confirmed', 'cancelled')), reason TEXT, total BIGINT NOT NULL CHECK (total >= 0), currency TEXT NOT NULL, idempotency_key TEXT, fingerprint BLOB, created_at BIGINT NOT NULL, ended_at BIGINT);
CREATE TABLE order_lines (order_id TEXT NOT NULL REFERENCES orders (id), position BIGINT NOT NULL, product_id TEXT NOT NULL, name TEXT NOT NULL, unit_price BIGINT NOT NULL CHECK (unit_price >= 0), quantity BIGINT NOT NULL CHECK (quantity > 0), total BIGINT NOT NULL CHECK (total = unit_price * quantity), PRIMARY KEY (order_id, position));
CREATE UNIQUE INDEX orders_by_key ON orders (user_id, idempotency_key); CREATE INDEX orders_by_user ON orders (user_id, id); CREATE INDEX orders_pending ON orders (id) WHERE status = 'pending';
CREATE TABLE apus_sagas (id TEXT NOT NULL PRIMARY KEY, name TEXT NOT NULL, phase TEXT NOT NULL, stuck_phase TEXT, state TEXT NOT NULL, steps TEXT NOT NULL, error TEXT, owner TEXT, run TEXT, token BIGINT NOT NULL, due_at_ms BIGINT NOT NULL, created_at_ms BIGINT NOT NULL, ended_at_ms BIGINT, overdue_at_ms BIGINT);
CREATE INDEX apus_sagas_ended ON apus_sagas (ended_at_ms) WHERE ended_at_ms IS NOT NULL; CREATE INDEX apus_sagas_stuck ON apus_sagas (name) WHERE phase = 'stuck'; CREATE INDEX apus_sagas_overdue ON apus_sagas (overdue_at_ms) WHERE overdue_at_ms IS NOT NULL;
CREATE INDEX apus_sagas_created ON apus_sagas (created_at_ms); CREATE INDEX apus_sagas_due ON apus_sagas (due_at_ms) WHERE ended_at_ms IS NULL;
CREATE TABLE apus_outbox (position INTEGER PRIMARY KEY, topic TEXT NOT NULL, messages BLOB NOT NULL);`,
}

// Builds both forms of an INSERT: for one row and for arrays.
func insert(types, target, values, tail string) *stmt {
	return &stmt{types, "INSERT INTO " + target + " VALUES (" + values + ") " + tail, "INSERT INTO " + target + " SELECT " + strings.ReplaceAll(values, "$", "c") + " FROM R " + tail}
}

func update(types, table, set, where, tail string) *stmt {
	r := strings.NewReplacer("$", "c")
	return &stmt{types, "UPDATE " + table + " SET " + set + " WHERE " + where + tail, "UPDATE " + table + " SET " + r.Replace(set) + " FROM R WHERE " + r.Replace(where) + tail}
}

func query(types, sql string) *stmt {
	return &stmt{types, sql, "SELECT q.* FROM R, LATERAL (" + strings.ReplaceAll(sql, "$", "c") + " OFFSET 0) q"}
}

func remove(table, key string) *stmt {
	return &stmt{"t", "DELETE FROM " + table + " WHERE " + key + " = $1", "DELETE FROM " + table + " WHERE " + key + " = ANY($1)"}
}

func plain(sql string) *stmt { return &stmt{one: sql} }

var (
	qProduct  = &stmt{"t", "SELECT id, name, description, price, currency, available FROM products WHERE id = $1", ""}
	qCart     = query("t", "SELECT carts.user_id, version, product_id, quantity FROM carts LEFT JOIN cart_lines USING (user_id) WHERE carts.user_id = $1 ORDER BY position, product_id")
	wPut      = insert("tti", "cart_lines", "$1, $2, $3, 1", "ON CONFLICT (user_id, product_id) DO UPDATE SET quantity = excluded.quantity")
	wAdvance  = insert("t", "carts", "$1, 1", "ON CONFLICT (user_id) DO UPDATE SET version = carts.version + 1")
	wCard     = insert("tbtti", "cards", "$1, $2, $3, $4, $5", "")
	wOrder    = insert("ttitbi", "orders (id, user_id, status, total, currency, idempotency_key, fingerprint, created_at)", "$1, $2, 'pending', $3, 'EUR', $4, $5, $6", "ON CONFLICT (user_id, idempotency_key) DO NOTHING")
	wLine     = insert("tttii", "order_lines", "$1, 0, $2, $3, $4, 1, $5", "")
	wOutbox   = &stmt{"ib", "INSERT INTO apus_outbox VALUES ($1, 'orders', $2)", ""}
	wSaga     = insert("tttii", "apus_sagas (id, name, phase, state, steps, owner, run, token, due_at_ms, created_at_ms)", "$1, 'order', 'running', $2, $3, 'order-1', '01M7ZD05TM906X1QZE5NPV2VW5', 1, $4, $5", "")
	claimed   = "id = $1 AND token = 1 AND run = '01M7ZD05TM906X1QZE5NPV2VW5'"
	wSave     = update("tt", "apus_sagas", "steps = $2", claimed, "")
	wEnd      = update("tti", "apus_sagas", "phase = 'succeeded', steps = $2, ended_at_ms = $3, owner = NULL, run = NULL", claimed, "")
	qCheckout = query("t", "SELECT user_id, state FROM checkouts WHERE order_id = $1")
	wCheckout = insert("tti", "checkouts", "$1, $2, 'taken', $3", "")
	wTake     = insert("tt", "checkout_lines", "$1, $2, 1, 1", "")
	wClear    = remove("cart_lines", "user_id")
	qHeld     = query("t", "SELECT state, fencing_token, expires_at, product_id, quantity FROM reservations LEFT JOIN reservation_lines USING (order_id) WHERE reservations.order_id = $1 ORDER BY product_id")
	qStock    = &stmt{"t", "SELECT available, reserved, (SELECT MIN(order_id) FROM stock_line WHERE product_id = products.id) FROM products WHERE id = $1", ""}
	wMove     = &stmt{"tiii", "UPDATE products SET available = available + $2, reserved = reserved + $3, sold = sold + $4 WHERE id = $1 AND available + $2 >= 0 AND reserved + $3 >= 0 AND sold + $4 >= 0", ""}
	wHold     = insert("ti", "reservations", "$1, 'held', 1, NULL, $2", "")
	wHoldLine = insert("tt", "reservation_lines", "$1, $2, 1", "")
	wSell     = update("ti", "reservations", "state = 'committed', fencing_token = 1, expires_at = NULL, updated_at = $2", "order_id = $1", "")
	qCharge   = query("t", "SELECT state, amount, currency, last_four, card_fingerprint, silences, fencing_token FROM charges WHERE order_id = $1")
	qCard     = query("ti", "SELECT token_digest, sealed_number, last_four, fingerprint, expires_at FROM cards WHERE token_digest = $1 AND expires_at + 0 > $2")
	wCharge   = insert("titi", "charges", "$1, 'pending', $2, 'EUR', '4242', $3, 0, 1, $4, $4", "")
	wLedger   = insert("ttii", "ledger", "$1, $2, 'charge', $3, 'EUR', $4", "ON CONFLICT (order_id, kind) DO NOTHING")
	wSettle   = update("ti", "charges", "state = 'approved', silences = 0, fencing_token = 1, updated_at = $2", "order_id = $1", "")
	wForget   = remove("cards", "token_digest")
	wConfirm  = update("ti", "orders", "status = 'confirmed', reason = NULL, ended_at = $2", "id = $1 AND status || '' = 'pending'", " RETURNING user_id, total, currency, reason")
	qRelay    = &stmt{"i", "SELECT messages, position FROM apus_outbox WHERE position > $1 ORDER BY position", ""}
	wRelayed  = &stmt{"ii", "DELETE FROM apus_outbox WHERE position > $1 AND position <= $2", ""}

	sBeginLite, sBegin, sCommit = plain("BEGIN IMMEDIATE"), plain("BEGIN"), plain("COMMIT")
	sEpoch                      = plain("SELECT epoch, pg_current_xact_id() FROM owner FOR SHARE")
	none                        = []row{{}}
)
