package main

import (
	"bufio"
	"bytes"
	"encoding/gob"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"reflect"
	"time"
)

// Everything has a field of each kind that gob has.
type Everything struct {
	Flag     bool
	Small    int8
	Number   int
	Positive uint64
	Ratio    float64
	Single   float32
	Text     string
	Bytes    []byte
	Numbers  []int
	Counts   map[string]int
	Names    map[int][]string
	Node     Node
	Pointer  *Node
	Time     time.Time
	ID       int
}

type Node struct {
	Value int
	Next  *Node
}

type Circle struct{ Radius float64 }

func everything() Everything {
	return Everything{
		Flag: true, Small: math.MinInt8, Number: math.MinInt64, Positive: math.MaxUint64, Ratio: 0.1, Single: 1.5,
		Text: "héé 🐦", Bytes: []byte{0, 255}, Numbers: []int{0, -1, 300}, Counts: map[string]int{"a": 1, "b": 0},
		Names: map[int][]string{7: {"x", ""}}, Node: Node{1, &Node{2, &Node{3, nil}}}, Pointer: &Node{4, nil},
		Time: time.Unix(1_700_000_000, 500_000_000).UTC(), ID: 42,
	}
}

func equal(one, other Everything) bool { return reflect.DeepEqual(one, other) }

func vectors([]string) error {
	gob.RegisterName("main.Circle", Circle{})
	var stream bytes.Buffer
	encoder := gob.NewEncoder(&stream)
	values := []struct {
		name  string
		value any
	}{
		{"everything", everything()}, {"again", everything()}, {"nothing", Everything{}},
		{"int", 7}, {"zero", 0}, {"-1", -1}, {"min", math.MinInt64}, {"max", math.MaxInt64},
		{"umax", uint64(math.MaxUint64)}, {"-129", -129}, {"true", true}, {"17.0", 17.0}, {"inf", math.Inf(-1)},
		{"nan", math.NaN()}, {"text", "hello"}, {"empty", ""}, {"bytes", []byte{1, 2, 3}}, {"texts", []string{"a", "", "b"}},
		{"nil", []int(nil)}, {"array", [3]int{1, 0, 2}}, {"map", map[string]bool{"x": true}},
		{"interfaces", []any{1, "x", nil, Circle{1}, Circle{2}, []string{"y"}, 2.5}},
		{"factors", Factors{6, 7}}, {"time", time.Unix(0, 0).UTC()},
	}
	for _, item := range values {
		stream.Reset()
		if err := encoder.Encode(item.value); err != nil {
			return err
		}
		fmt.Println(item.name, hex.EncodeToString(stream.Bytes()))
	}
	return nil
}

func decode([]string) error {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		stream, err := hex.DecodeString(lines.Text())
		if err != nil {
			return err
		}
		decoder := gob.NewDecoder(bytes.NewReader(stream))
		var value Everything
		if err := decoder.Decode(&value); err != nil {
			return err
		}
		text, err := json.Marshal(value)
		if err != nil {
			return err
		}
		fmt.Println(string(text), equal(value, everything()))
	}
	return lines.Err()
}
