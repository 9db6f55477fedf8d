package main

import (
	"io"
	"net/http"
)

const (
	maxUploadBytes = 8 << 20
	maxTitleBytes  = 8 << 10
)

// addAlbum reads the parts of a form while they arrive, and counts the bytes of the file.
func addAlbum(r *http.Request) (any, error) {
	r.Body = http.MaxBytesReader(nil, r.Body, maxUploadBytes)
	parts, err := r.MultipartReader()
	if err != nil {
		return nil, problem(http.StatusUnsupportedMediaType)
	}
	var album struct {
		Title      string `json:"title"`
		CoverBytes int64  `json:"coverBytes"`
	}
	for {
		part, err := parts.NextPart()
		switch {
		case err == io.EOF:
			return album, nil
		case err == nil && part.FormName() == "title":
			var title []byte
			title, err = io.ReadAll(io.LimitReader(part, maxTitleBytes))
			album.Title = string(title)
		case err == nil && part.FormName() == "cover":
			album.CoverBytes, err = io.Copy(io.Discard, part)
		}
		if err != nil {
			return nil, problem(http.StatusBadRequest)
		}
	}
}
