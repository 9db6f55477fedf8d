module apus/netrpc

go 1.24
