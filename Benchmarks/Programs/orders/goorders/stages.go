// The transactions of an order, each written for many orders.

package main

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"log"
	mrand "math/rand"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const product = "sky-notebook"

type order struct {
	user, key, id, token, digest, state string
	version, price, at                  int64
	ended                               chan struct{}
}

func byID(o *order) row { return row{S(o.id)} }

func byUser(o *order) row { return row{S(o.user)} }

func now() int64 { return time.Now().UnixMilli() }

func ulid() string {
	const digits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	var b [26]byte
	for i, t := 9, now(); i >= 0; i, t = i-1, t>>5 {
		b[i] = digits[t&31]
	}
	for i, r := 10, mrand.Uint64(); i < 26; i, r = i+1, r>>4 {
		b[i] = digits[r&31]
	}
	return string(b[:])
}

// The saga's progress in a compact form.
func steps(done int) string {
	return "1:" + strings.Repeat("s1,12,17;", done) + strings.Repeat("p;", 4-done)
}

func (d *db) event(os []*order, kind string) {
	message := func(o *order) string {
		lines := ""
		if kind == "placed" {
			lines = `,"lines":[{"product_id":"sky-notebook","name":"Sky notebook","unit_price":1290,"quantity":1,"total":1290}]`
		}
		return o.id + "." + kind + o.id + `content-type application/json {"event":"` + kind + `","order_id":"` + o.id + `","user_id":"` + o.user + `","time_ms":` + strconv.FormatInt(o.at, 10) + `,"total":1290,"currency":"EUR"` + lines + "}\n"
	}
	for _, o := range os {
		d.events = append(d.events, message(o)...)
	}
}

var block, _ = aes.NewCipher(make([]byte, 32))
var vault, _ = cipher.NewGCM(block)

func mac(text string) string {
	h := hmac.New(sha256.New, []byte("0123456789abcdef0123456789abcdef"))
	h.Write([]byte(text))
	return string(h.Sum(nil))
}

func digest(token string) string {
	sum := sha256.Sum256([]byte(token))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

type stage struct {
	db      string
	writes  bool
	body    func(*db, []*order)
	waiting []job
}

// Updates the product's row once for all orders.
func (d *db) move(os []*order, available, reserved, sold int64) {
	n := int64(len(os))
	d.queue(wMove, []row{{S(product), I(available * n), I(reserved * n), I(sold * n)}})
}

var (
	price = &stage{db: "inventory", body: func(d *db, os []*order) {
		res := d.queue(qProduct, []row{{S(product)}})
		d.flush()
		for _, o := range os {
			o.price = res.rows[0][3].i
		}
	}}
	cartAdd = &stage{db: "cart", writes: true, body: func(d *db, os []*order) {
		d.all(qCart, os, byUser)
		d.flush()
		d.all(wPut, os, func(o *order) row { return row{S(o.user), S(product), I(1)} })
		d.all(wAdvance, os, byUser)
	}}
	cartGet = &stage{db: "cart", body: func(d *db, os []*order) {
		res := d.all(qCart, os, byUser)
		d.expect(res, len(os))
		for i, o := range os {
			o.version = res.rows[i][1].i
		}
	}}
	tokenize = &stage{db: "payment", writes: true, body: func(d *db, os []*order) {
		random := make([]byte, 44*len(os))
		rand.Read(random)
		d.all(wCard, os, func(o *order) row {
			r := random[:44]
			random = random[44:]
			o.token = base64.RawURLEncoding.EncodeToString(r[:32])
			o.digest = digest(o.token)
			sealed := string(r[32:]) + string(vault.Seal(nil, r[32:], []byte("4242424242424242"), []byte(o.digest)))
			return row{S(o.digest), S(sealed), S("4242"), S(base64.RawURLEncoding.EncodeToString([]byte(mac("4242424242424242")[:16]))), I(now() + 900000)}
		})
	}}
	accept = &stage{db: "orders", writes: true, body: func(d *db, os []*order) {
		d.changed(d.all(wOrder, os, func(o *order) row {
			o.id, o.at = ulid(), now()
			o.state = `{"cardToken":"` + o.token + `","cartVersion":` + strconv.FormatInt(o.version, 10) + `,"currency":"EUR","lines":[{"product_id":"sky-notebook","quantity":1}],"orderID":"` + o.id + `","total":1290,"userID":"` + o.user + `"}`
			return row{S(o.id), S(o.user), I(o.price), S(o.key), S(mac("card:4242424242424242")), I(o.at)}
		}), len(os))
		d.all(wLine, os, func(o *order) row { return row{S(o.id), S(product), S("Sky notebook"), I(o.price), I(o.price)} })
		d.event(os, "placed")
		d.all(wSaga, os, func(o *order) row { return row{S(o.id), S(o.state), S(steps(0)), I(o.at + 10000), I(o.at)} })
	}}
	checkout = &stage{db: "cart", writes: true, body: func(d *db, os []*order) {
		found, carts := d.all(qCheckout, os, byID), d.all(qCart, os, byUser)
		d.expect(found, 0)
		for i, o := range os {
			if carts.rows[i][1].i != o.version {
				log.Panic("cart changed")
			}
		}
		d.all(wCheckout, os, func(o *order) row { return row{S(o.id), S(o.user), I(now())} })
		d.all(wTake, os, func(o *order) row { return row{S(o.id), S(product)} })
		d.all(wClear, os, byUser)
		d.all(wAdvance, os, byUser)
	}}
	hold = &stage{db: "inventory", writes: true, body: func(d *db, os []*order) {
		found := d.all(qHeld, os, byID)
		d.queue(qStock, []row{{S(product)}})
		d.expect(found, 0)
		d.move(os, -1, 1, 0)
		d.all(wHold, os, func(o *order) row { return row{S(o.id), I(now())} })
		d.all(wHoldLine, os, func(o *order) row { return row{S(o.id), S(product)} })
	}}
	chargeBegin = &stage{db: "payment", writes: true, body: func(d *db, os []*order) {
		found, cards := d.all(qCharge, os, byID), d.all(qCard, os, func(o *order) row { return row{S(digest(o.token)), I(now())} })
		d.expect(found, 0)
		d.expect(cards, len(os))
		for _, card := range cards.rows {
			if _, err := vault.Open(nil, []byte(card[1].s[:12]), []byte(card[1].s[12:]), []byte(card[0].s)); err != nil {
				log.Panic(err)
			}
		}
		d.all(wCharge, os, func(o *order) row { return row{S(o.id), I(o.price), cards.rows[0][3], I(now())} })
	}}
	settle = &stage{db: "payment", writes: true, body: func(d *db, os []*order) {
		d.expect(d.all(qCharge, os, byID), len(os))
		d.all(wLedger, os, func(o *order) row { return row{S(ulid()), S(o.id), I(o.price), I(now())} })
		d.all(wSettle, os, func(o *order) row { return row{S(o.id), I(now())} })
		d.all(wForget, os, func(o *order) row { return row{S(o.digest)} })
	}}
	decide = &stage{db: "orders", writes: true, body: func(d *db, os []*order) {
		d.changed(d.all(wSave, os, func(o *order) row { return row{S(o.id), S(steps(3))} }), len(os))
	}}
	sell = &stage{db: "inventory", writes: true, body: func(d *db, os []*order) {
		d.expect(d.all(qHeld, os, byID), len(os))
		d.move(os, 0, -1, 1)
		d.all(wSell, os, func(o *order) row { return row{S(o.id), I(now())} })
	}}
	confirm = &stage{db: "orders", writes: true, body: func(d *db, os []*order) {
		res := d.all(wConfirm, os, func(o *order) row { return row{S(o.id), I(now())} })
		d.changed(d.all(wEnd, os, func(o *order) row { return row{S(o.id), S(steps(4)), I(now())} }), len(os))
		d.expect(res, len(os))
		d.event(os, "confirmed")
	}}
	// Moves the outbox to a synced log.
	relay = &stage{db: "orders", writes: true, body: func(d *db, _ []*order) {
		res := d.queue(qRelay, []row{{I(d.to)}})
		d.flush()
		var messages []byte
		for _, r := range res.rows {
			messages = append(messages, r[0].s...)
		}
		topic.Write(messages)
		syscall.Fdatasync(int(topic.Fd()))
		d.queue(wRelayed, []row{{I(d.to), I(d.seq)}})
		d.to = d.seq
	}}
	topic *os.File
)

// The stages of POST /cart, of POST /orders, and of the saga.
var (
	cart  = []*stage{price, cartAdd}
	place = []*stage{cartGet, price, tokenize, accept}
	saga  = []*stage{checkout, hold, chargeBegin, settle, decide, sell, confirm}
)
