// The system's SQLite, with one cgo call for all rows of a statement.

package main

/*
#cgo LDFLAGS: -lsqlite3
#include <sqlite3.h>
#include <string.h>
#include <stdint.h>
// Runs the statement once for each packed row; packs what it yields. Returns the bytes, or -1.
static int many(sqlite3_stmt *s, char *in, int rows, int cols, char *out, int *changes) {
	char *o = out; int nc = sqlite3_column_count(s), ro = sqlite3_stmt_readonly(s);
	for (int r = 0; r < rows; r++) {
		for (int c = 1; c <= cols; c++) {
			char t = *in++; int64_t v; memcpy(&v, in, 8); in += 8;
			if (t == 'i') sqlite3_bind_int64(s, c, v);
			else if (t == 't') { sqlite3_bind_text(s, c, in, v, SQLITE_STATIC); in += v; }
			else { sqlite3_bind_blob(s, c, in, v, SQLITE_STATIC); in += v; }
		}
		int code;
		while ((code = sqlite3_step(s)) == SQLITE_ROW)
			for (int c = 0; c < nc; c++) {
				int64_t v;
				if (sqlite3_column_type(s, c) == SQLITE_INTEGER) { *o++ = 'i'; v = sqlite3_column_int64(s, c); memcpy(o, &v, 8); o += 8; }
				else { const void *p = sqlite3_column_blob(s, c); v = sqlite3_column_bytes(s, c); *o++ = 't'; memcpy(o, &v, 8); o += 8; if (v) memcpy(o, p, v); o += v; }
			}
		sqlite3_reset(s);
		if (code != SQLITE_DONE) return -1;
		if (!ro) *changes += sqlite3_changes(sqlite3_db_handle(s));
	}
	return o - out;
}
*/
import "C"

import (
	"encoding/binary"
	"log"
	"strings"
	"unsafe"
)

type lite struct {
	db      *C.sqlite3
	cache   map[*stmt]*C.sqlite3_stmt
	in, out []byte
}

func openLite(path string) *lite {
	l := &lite{cache: map[*stmt]*C.sqlite3_stmt{}, out: make([]byte, 16<<20), in: make([]byte, 1, 1<<16)}
	C.sqlite3_open_v2(C.CString(path), &l.db, C.SQLITE_OPEN_READWRITE|C.SQLITE_OPEN_CREATE|C.SQLITE_OPEN_NOMUTEX, nil)
	l.script("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; PRAGMA foreign_keys=ON; PRAGMA busy_timeout=5000")
	return l
}

func (l *lite) script(sql string) {
	if C.sqlite3_exec(l.db, C.CString(sql), nil, nil, nil) != 0 {
		log.Fatal(C.GoString(C.sqlite3_errmsg(l.db)), sql)
	}
}

func (l *lite) flush() {}

func (l *lite) queue(st *stmt, rows []row) *result {
	s := l.cache[st]
	if s == nil {
		if C.sqlite3_prepare_v2(l.db, C.CString(strings.ReplaceAll(st.one, "$", "?")), -1, &s, nil) != 0 {
			log.Fatal(C.GoString(C.sqlite3_errmsg(l.db)), st.one)
		}
		l.cache[st] = s
	}
	b := l.in[:0]
	for _, r := range rows {
		for c, v := range r {
			b = append(b, st.types[c])
			if st.types[c] == 'i' {
				b = binary.LittleEndian.AppendUint64(b, uint64(v.i))
			} else {
				b = append(binary.LittleEndian.AppendUint64(b, uint64(len(v.s))), v.s...)
			}
		}
	}
	l.in = append(b, 0)
	var changes C.int
	n := int(C.many(s, (*C.char)(unsafe.Pointer(&l.in[0])), C.int(len(rows)), C.int(len(st.types)), (*C.char)(unsafe.Pointer(&l.out[0])), &changes))
	if n < 0 {
		log.Fatal(C.GoString(C.sqlite3_errmsg(l.db)), st.one)
	}
	res := &result{changes: int(changes)}
	if n > 0 {
		text, nc := string(l.out[:n]), int(C.sqlite3_column_count(s))
		for p := 0; p < n; {
			r := make(row, nc)
			for c := range r {
				t, v := l.out[p], int(binary.LittleEndian.Uint64(l.out[p+1:]))
				p += 9
				if t == 'i' {
					r[c].i = int64(v)
				} else {
					r[c].s = text[p : p+v]
					p += v
				}
			}
			res.rows = append(res.rows, r)
		}
	}
	return res
}
