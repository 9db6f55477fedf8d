module apus/gobinterfaces

go 1.24
