package main

import (
	"bytes"
	"fmt"
	"math"
	"math/rand"
	"mime/multipart"
	"strings"
	"time"

	"../shipments"
)

const (
	smallSamples = 1_000
	largeSamples = 4
	// With its last shipment, a batch stays below the default limit of a body, which is 1 MiB.
	batchBytes     = 1_000_000
	minUploadBytes = 3_500_000
	maxUploadBytes = 4_500_000
)

var (
	plainWords = strings.Fields(`blue steel garden lamp north river oak table small winter cotton shirt market road
		paper glass kettle spare cable green lower station wool blanket please leave with the neighbour before noon`)
	// These need more than one byte for a character, or an escape. Go writes & and < as \u0026 and \u003c.
	otherWords = []string{
		"Müller", "Straße", "café", "São", "Łódź", "Αθήνα", "Київ", "東京都", "서울", "القاهرة", "📦", "👍🏽",
		`"fragile"`, `27"`, `A\B`, "first\nsecond", "left\tright", "R&D", "<5kg",
	}
)

// A generator derives the inputs of the mode samples from the seed.
type generator struct{ *rand.Rand }

// text returns `least` to `most` words, of which a tenth are not plain ASCII.
func (g generator) text(least, most int) string {
	words := make([]string, least+g.Intn(most-least+1))
	for i := range words {
		choices := plainWords
		if g.Intn(10) == 0 {
			choices = otherWords
		}
		words[i] = choices[g.Intn(len(choices))]
	}
	return strings.Join(words, " ")
}

// quotes have about 100 bytes in each direction.
func (g generator) quotes(path string) []*sample {
	type quote struct {
		SKU, Title, Currency string
		TotalCents           int64
		IsGift               bool
	}
	samples := make([]*sample, smallSamples)
	for i := range samples {
		sku, title, isGift := fmt.Sprintf("K-%06d", g.Intn(1_000_000)), g.text(2, 3), g.Intn(4) == 0
		quantity, cents, discount := 1+g.Intn(20), 1+g.Intn(50_000), float64(g.Intn(50))/100
		line := map[string]any{
			"sku": sku, "title": title, "quantity": quantity, "cents": cents, "discount": discount, "isGift": isGift,
		}
		total := int64(math.Round(float64(quantity*cents) * (1 - discount)))
		samples[i] = post(path, line, equals(quote{sku, title, "EUR", total, isGift}))
	}
	return samples
}

func (g generator) shipment() shipments.Shipment {
	const yearMilliseconds = 365 * 86_400_000
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := shipments.Shipment{
		ID:        g.Int63n(1e12),
		Status:    []string{"packed", "shipped", "delivered"}[g.Intn(3)],
		CreatedAt: start.Add(time.Duration(g.Int63n(yearMilliseconds)) * time.Millisecond),
		Recipient: shipments.Address{
			Name: g.text(2, 3), Street: fmt.Sprint(g.text(1, 3), " ", 1+g.Intn(200)), City: g.text(1, 2),
			Latitude: float64(g.Intn(180e6)-90e6) / 1e6, Longitude: float64(g.Intn(360e6)-180e6) / 1e6,
		},
		Parcels: make([]shipments.Parcel, 1+g.Intn(5)),
		Tags:    make([]string, g.Intn(4)),
	}
	for i := range s.Parcels {
		s.Parcels[i] = shipments.Parcel{
			Title: g.text(2, 6), Cents: g.Int63n(100_000), Kilograms: float64(1+g.Intn(30_000)) / 1e3,
			IsFragile: g.Intn(5) == 0,
		}
	}
	for i := range s.Tags {
		s.Tags[i] = g.text(1, 1)
	}
	if g.Intn(2) == 0 {
		s.Note = g.text(3, 30)
	}
	return s
}

func (g generator) batches() []shipments.Batch {
	batches := make([]shipments.Batch, largeSamples)
	for i := range batches {
		batches[i].Name = fmt.Sprint("batch-", i)
		for size := 0; size < batchBytes; {
			next := g.shipment()
			batches[i].Shipments = append(batches[i].Shipments, next)
			size += len(encode(next)) + len(",")
		}
	}
	return batches
}

// totals send a batch, and get a few sums.
func (g generator) totals() (samples []*sample) {
	for _, batch := range g.batches() {
		samples = append(samples, post("/totals", batch, equals(batch.Totals())))
	}
	return samples
}

// storedBatches gives the server some batches, and returns the requests that read them.
func (g generator) storedBatches() (samples []*sample) {
	client := connect(0)
	for _, batch := range g.batches() {
		client.perform(post("/batches", batch, nil))
		read := &sample{method: "GET", path: "/batches/" + batch.Name, verify: equals(batch)}
		// The first check decodes the response, which should not happen during the measurement.
		client.perform(read)
		samples = append(samples, read)
	}
	return samples
}

// uploads are forms with a text and a file of random bytes, as a compressed image has.
func (g generator) uploads() []*sample {
	type album struct {
		Title      string
		CoverBytes int
	}
	samples := make([]*sample, largeSamples)
	for i := range samples {
		title, cover := g.text(2, 6), make([]byte, minUploadBytes+g.Intn(maxUploadBytes-minUploadBytes))
		g.Read(cover)
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		check(form.SetBoundary(fmt.Sprintf("----FormBoundary%016x", g.Uint64())))
		check(form.WriteField("title", title))
		file, err := form.CreateFormFile("cover", "cover.jpg")
		check(err)
		file.Write(cover)
		check(form.Close())
		samples[i] = &sample{
			method: "POST", path: "/albums", contentType: form.FormDataContentType(), body: body.Bytes(),
			verify: equals(album{title, len(cover)}),
		}
	}
	return samples
}
