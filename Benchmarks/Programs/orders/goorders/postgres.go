// A minimal client of PostgreSQL's protocol, which sends all rows of a statement as arrays.

package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"net"
	"regexp"
	"strconv"
	"strings"
)

type pg struct {
	c       net.Conn
	r       *bufio.Reader
	w       []byte
	names   map[*stmt]string
	pending []*result
}

var be = binary.BigEndian

func openPG(schema string) *pg {
	c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", *port))
	if err != nil {
		log.Fatal(err)
	}
	p := &pg{c: c, r: bufio.NewReaderSize(c, 1<<16), names: map[*stmt]string{}}
	body := "\x00\x03\x00\x00user\x00postgres\x00database\x00" + *database + "\x00\x00"
	p.w = append(be.AppendUint32(nil, uint32(len(body)+4)), body...)
	p.wait()
	p.script("SET search_path=" + schema + "; SET plan_cache_mode=force_generic_plan; SET enable_seqscan=off; SET enable_bitmapscan=off; SET enable_hashjoin=off; SET enable_mergejoin=off; SET enable_material=off; SET enable_memoize=off; SET jit=off")
	return p
}

func (p *pg) msg(t byte, f func()) {
	p.w = append(p.w, t, 0, 0, 0, 0)
	at := len(p.w) - 4
	f()
	be.PutUint32(p.w[at:], uint32(len(p.w)-at))
}

func (p *pg) str(s string) { p.w = append(append(p.w, s...), 0) }

func (p *pg) u32(v ...int) {
	for _, x := range v {
		p.w = be.AppendUint32(p.w, uint32(x))
	}
}

func (p *pg) value(t byte, v val) {
	if t == 'i' {
		p.u32(8)
		p.w = be.AppendUint64(p.w, uint64(v.i))
	} else {
		p.u32(len(v.s))
		p.w = append(p.w, v.s...)
	}
}

func (p *pg) script(sql string) { p.msg('Q', func() { p.str(sql) }); p.wait() }

var oids = map[byte][2]int{'i': {20, 1016}, 't': {25, 1009}, 'b': {17, 1001}}
var fromR = regexp.MustCompile(`\bR\b`)

func (p *pg) queue(st *stmt, rows []row) *result {
	arrays := st.set != ""
	name, ok := p.names[st]
	if !ok {
		name = fmt.Sprint("s", len(p.names))
		p.names[st] = name
		sql, kind := st.one, 0
		if arrays {
			var a, b []string
			for c := range st.types {
				a, b = append(a, fmt.Sprint("$", c+1)), append(b, fmt.Sprint("c", c+1))
			}
			sql, kind = fromR.ReplaceAllLiteralString(st.set, "unnest("+strings.Join(a, ",")+") AS r("+strings.Join(b, ",")+")"), 1
		}
		p.msg('P', func() {
			p.str(name)
			p.str(sql)
			p.w = be.AppendUint16(p.w, uint16(len(st.types)))
			for c := range st.types {
				p.u32(oids[st.types[c]][kind])
			}
		})
	}
	res := &result{}
	bind := func(values func()) {
		p.msg('B', func() {
			p.str("")
			p.str(name)
			p.w = be.AppendUint16(append(p.w, 0, 1, 0, 1), uint16(len(st.types)))
			values()
			p.w = append(p.w, 0, 1, 0, 1)
		})
		p.msg('E', func() { p.str(""); p.u32(0) })
		p.pending = append(p.pending, res)
	}
	if arrays {
		bind(func() {
			for c := range st.types {
				at := len(p.w)
				p.u32(0, 1, 0, oids[st.types[c]][0], len(rows), 1)
				for _, r := range rows {
					p.value(st.types[c], r[c])
				}
				be.PutUint32(p.w[at:], uint32(len(p.w)-at-4))
			}
		})
		return res
	}
	for _, r := range rows {
		bind(func() {
			for c, v := range r {
				p.value(st.types[c], v)
			}
		})
	}
	return res
}

func (p *pg) flush() {
	if len(p.w) > 0 {
		p.msg('S', func() {})
		p.wait()
	}
}

func (p *pg) wait() {
	if len(p.w) > 32<<10 {
		go p.c.Write(p.w)
		p.w = nil
	} else {
		p.c.Write(p.w)
		p.w = p.w[:0]
	}
	var head [5]byte
	for {
		if _, err := io.ReadFull(p.r, head[:]); err != nil {
			log.Fatal(err)
		}
		b := make([]byte, be.Uint32(head[1:])-4)
		io.ReadFull(p.r, b)
		switch head[0] {
		case 'E':
			log.Fatalf("%q", b)
		case 'Z':
			p.pending = nil
			return
		case 'D':
			if len(p.pending) == 0 {
				continue
			}
			r, text, at := make(row, be.Uint16(b)), string(b), 2
			for c := range r {
				n := int(int32(be.Uint32(b[at:])))
				at += 4
				if n == 8 {
					r[c].i = int64(be.Uint64(b[at:]))
				}
				if n > 0 {
					r[c].s = text[at : at+n]
					at += n
				}
			}
			p.pending[0].rows = append(p.pending[0].rows, r)
		case 'C':
			if len(p.pending) > 0 {
				tag := string(b[:len(b)-1])
				n, _ := strconv.Atoi(tag[strings.LastIndexByte(tag, ' ')+1:])
				p.pending[0].changes += n
				p.pending = p.pending[1:]
			}
		}
	}
}
