// Decodes gob streams that hold interface values, and prints each value with its Go type.
//
// Each line of the input is one stream in hexadecimal, preceded by the Go type to decode into: any, []any or Drawing.
package main

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"io"
	"log"
	"reflect"
)

type Circle struct{ Radius float64 }

type Drawing struct {
	Shape  any
	Shapes []any
}

func main() {
	gob.RegisterName("main.Circle", Circle{})
	types := map[string]reflect.Type{
		"any": reflect.TypeFor[any](), "[]any": reflect.TypeFor[[]any](), "Drawing": reflect.TypeFor[Drawing](),
	}
	for {
		var name string
		var stream []byte
		if _, err := fmt.Scanf("%s %x\n", &name, &stream); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		value := reflect.New(types[name])
		if err := gob.NewDecoder(bytes.NewReader(stream)).DecodeValue(value); err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%#v\n", value.Elem().Interface())
	}
}
