package nemcon

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// largestExact is the largest integer up to which a float64 holds them all.
const largestExact = 1 << 53

// storedForm reads the result back, since a repeat has to get what the first call got.
func storedForm[T any](result T) (string, error) {
	text, err := json.Marshal(result)
	if err != nil {
		return "", err
	}
	field := "result"
	if repeat, err := resultIn[T](string(text)); err == nil {
		field = difference(reflect.ValueOf(&result).Elem(), reflect.ValueOf(&repeat).Elem(), field)
	}
	if field == "" {
		return string(text), nil
	}
	return "", refusal("With a key the work's result is stored as JSON, and a repeat would get another " + field +
		". Return a type whose fields are exported, and have no struct or slice within a value of the type any.")
}

func resultIn[T any](stored string) (result T, err error) {
	decoder := json.NewDecoder(strings.NewReader(stored))
	decoder.UseNumber()
	err = decoder.Decode(&result)
	restoreNumbers(reflect.ValueOf(&result).Elem())
	return result, err
}

// restoreNumbers turns each number of the type any into a float64, as json.Unmarshal does, unless that loses digits.
func restoreNumbers(value reflect.Value) {
	switch value.Kind() {
	case reflect.Interface:
		if number, isNumber := reflect.TypeAssert[json.Number](value); isNumber && value.CanSet() {
			value.Set(reflect.ValueOf(exactly(number)))
		} else {
			restoreNumbers(value.Elem())
		}
	case reflect.Pointer:
		restoreNumbers(value.Elem())
	case reflect.Slice, reflect.Array:
		for at := range value.Len() {
			restoreNumbers(value.Index(at))
		}
	case reflect.Map:
		for key, element := range value.Seq2() {
			own := reflect.New(element.Type()).Elem()
			own.Set(element)
			restoreNumbers(own)
			value.SetMapIndex(key, own)
		}
	case reflect.Struct:
		for field, element := range value.Fields() {
			if field.IsExported() || (field.Anonymous && field.Type.Kind() == reflect.Struct) {
				restoreNumbers(element)
			}
		}
	}
}

func exactly(number json.Number) any {
	if whole, err := number.Int64(); err == nil && (whole > largestExact || whole < -largestExact) {
		return whole
	}
	if whole, err := strconv.ParseUint(number.String(), 10, 64); err == nil && whole > largestExact {
		return whole
	}
	float, _ := number.Float64()
	return float
}

// difference returns the path of the first field that differs, or "". An empty slice or map counts as nil.
func difference(first, repeat reflect.Value, path string) string {
	switch {
	case !first.IsValid() || !repeat.IsValid():
		return unless(first.IsValid() == repeat.IsValid(), path)
	case !first.CanInterface() && first.Kind() != reflect.Struct:
		return unless(first.IsZero() && repeat.IsZero(), path)
	case first.Kind() == reflect.Interface || (first.Kind() == reflect.Pointer && first.Type() == repeat.Type()):
		return difference(first.Elem(), repeat.Elem(), path)
	case first.Type() != repeat.Type():
		isNumber := first.CanInt() || first.CanUint() || first.CanFloat()
		return unless(isNumber && first.Type().PkgPath() == "" && hasSameJSON(first, repeat), path)
	case first.CanInterface() && writesItself(first.Type()):
		return unless(hasSameJSON(first, repeat), path)
	}
	switch first.Kind() {
	case reflect.Slice, reflect.Array, reflect.Map:
		return differenceOfElements(first, repeat, path)
	case reflect.Struct:
		// The other fields of a message of protobuf are its caches.
		_, isMessage := reflect.PointerTo(first.Type()).MethodByName("ProtoReflect")
		for field, element := range first.Fields() {
			if isMessage && !field.IsExported() {
				continue
			}
			if found := difference(element, repeat.FieldByIndex(field.Index), path+"."+field.Name); found != "" {
				return found
			}
		}
		return ""
	}
	return unless(first.Equal(repeat), path)
}

func differenceOfElements(first, repeat reflect.Value, path string) string {
	if first.Len() != repeat.Len() {
		return path
	}
	for key, element := range first.Seq2() {
		var other reflect.Value
		if first.Kind() == reflect.Map {
			other = repeat.MapIndex(key)
		} else {
			other = repeat.Index(int(key.Int()))
		}
		if found := difference(element, other, fmt.Sprintf("%s[%v]", path, key)); found != "" {
			return found
		}
	}
	return ""
}

// writesItself says whether a type has its own form in JSON, as a time and a big number have.
func writesItself(kind reflect.Type) bool {
	pointer := reflect.PointerTo(kind)
	return pointer.Implements(reflect.TypeFor[json.Marshaler]()) || pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func hasSameJSON(first, repeat reflect.Value) bool {
	return bytes.Equal(jsonOf(first), jsonOf(repeat))
}

// jsonOf passes a pointer, which a type's own method may need.
func jsonOf(value reflect.Value) []byte {
	pointer := reflect.New(value.Type())
	pointer.Elem().Set(value)
	text, _ := json.Marshal(pointer.Interface())
	return text
}

func unless(isSame bool, path string) string {
	if isSame {
		return ""
	}
	return path
}
