package config

import (
	"fmt"
	"reflect"
)

// valueType says how the values of a setting are read and shown.
type valueType[T any] struct {
	// parse validates the text of a TOML string, number or boolean.
	parse func(text string) (T, error)
	// parseList replaces parse if the value may be an array. It receives any TOML value.
	parseList func(value any) (T, error)
	format    func(T) string
	// toJSON, if set, converts a value for JSON output. jsonSuffix is then added to the key.
	toJSON     func(T) any
	jsonSuffix string
}

// field is a field of a Config, whatever its type.
type field interface {
	takesList() bool
	// set validates and stores a TOML value.
	set(value any) error
	// describe leaves Value.IsDefault to the caller.
	describe(key string) Value
	// The argument of equals and copyFrom is the same field of another Config.
	equals(other field) bool
	copyFrom(other field)
}

type typedField[T any] struct {
	valueType[T]
	value *T
}

func bind[T any](value *T, t valueType[T]) field { return typedField[T]{t, value} }

func (f typedField[T]) takesList() bool { return f.parseList != nil }

func (f typedField[T]) set(value any) (err error) {
	if f.takesList() {
		*f.value, err = f.parseList(value)
		return err
	}
	*f.value, err = f.parse(fmt.Sprint(value))
	return err
}

func (f typedField[T]) describe(key string) Value {
	described := Value{Key: key, Text: f.format(*f.value), JSONKey: key + f.jsonSuffix, JSON: *f.value}
	if f.toJSON != nil {
		described.JSON = f.toJSON(*f.value)
	}
	return described
}

func (f typedField[T]) equals(other field) bool {
	return reflect.DeepEqual(f.value, other.(typedField[T]).value)
}

func (f typedField[T]) copyFrom(other field) { *f.value = *other.(typedField[T]).value }
