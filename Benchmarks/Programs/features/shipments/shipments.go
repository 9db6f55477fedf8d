// Package shipments has the records of Shipments.swift, for the Go peer and the load generator.
package shipments

import "time"

type Address struct {
	Name      string  `json:"name"`
	Street    string  `json:"street"`
	City      string  `json:"city"`
	Latitude  float64 `json:"latitude"`
	Longitude float64 `json:"longitude"`
}

type Parcel struct {
	Title     string  `json:"title"`
	Cents     int64   `json:"cents"`
	Kilograms float64 `json:"kilograms"`
	IsFragile bool    `json:"isFragile"`
}

type Shipment struct {
	ID        int64     `json:"id"`
	Status    string    `json:"status"`
	CreatedAt time.Time `json:"createdAt"`
	Recipient Address   `json:"recipient"`
	Parcels   []Parcel  `json:"parcels"`
	Tags      []string  `json:"tags"`
	Note      string    `json:"note,omitempty"`
}

type Batch struct {
	Name      string     `json:"name"`
	Shipments []Shipment `json:"shipments"`
}

// Totals are sums of every kind of value in a batch, by which a client can tell that all were decoded correctly.
type Totals struct {
	Integers         int64   `json:"integers"`
	Fractions        float64 `json:"fractions"`
	UnixMilliseconds int64   `json:"unixMilliseconds"`
	TextBytes        int     `json:"textBytes"`
	FragileParcels   int     `json:"fragileParcels"`
}

// Totals adds the fractions in the order of BatchTotals in Shipments.swift, so that both round alike.
func (b Batch) Totals() (t Totals) {
	for _, s := range b.Shipments {
		t.Integers += s.ID
		t.Fractions += s.Recipient.Latitude + s.Recipient.Longitude
		t.UnixMilliseconds += s.CreatedAt.UnixMilli()
		t.TextBytes += len(s.Recipient.Name) + len(s.Recipient.Street) + len(s.Recipient.City)
		t.TextBytes += len(s.Status) + len(s.Note)
		for _, tag := range s.Tags {
			t.TextBytes += len(tag)
		}
		for _, p := range s.Parcels {
			t.Integers += p.Cents
			t.Fractions += p.Kilograms
			t.TextBytes += len(p.Title)
			if p.IsFragile {
				t.FragileParcels++
			}
		}
	}
	return t
}
