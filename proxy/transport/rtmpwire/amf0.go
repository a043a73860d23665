package rtmpwire

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// Errors of the AMF0 reader.
var (
	ErrAMFShort  = errors.New("AMF0 value is cut short")
	ErrAMFDepth  = errors.New("AMF0 value is nested too deeply")
	ErrAMFCount  = errors.New("AMF0 message has too many values")
	ErrAMFMarker = errors.New("AMF0 marker is not known")
)

// maxDepth bounds recursion. Real clients nest two or three levels.
const maxDepth = 16

// maxValues bounds memory: a value of one byte takes about 50 when it is decoded. A connect of
// enhanced RTMP has up to 50 values, nested ones included.
const maxValues = 256

// The markers of AMF0 (AMF 0 specification, section 2.1).
const (
	markerNumber      = 0x00
	markerBoolean     = 0x01
	markerString      = 0x02
	markerObject      = 0x03
	markerNull        = 0x05
	markerUndefined   = 0x06
	markerReference   = 0x07
	markerECMAArray   = 0x08
	markerObjectEnd   = 0x09
	markerStrictArray = 0x0a
	markerDate        = 0x0b
	markerLongString  = 0x0c
	markerUnsupported = 0x0d
	markerXML         = 0x0f
	markerTypedObject = 0x10
	markerAVMPlus     = 0x11
)

// AMF0 values other than float64, bool, string and nil.
type (
	// Undefined is AMF0's undefined.
	Undefined struct{}
	// Property is one named value of an object.
	Property struct {
		Name  string
		Value any
	}
	// Object is an ordered list of properties. A typed object also has a Class.
	Object struct {
		Class string
		Props []Property
	}
	// ECMAArray is an object with the array's marker.
	ECMAArray []Property
	// StrictArray is a list without names.
	StrictArray []any
	// Raw is an encoded value that a relay only passes on, such as a date or XML. After a switch
	// to AMF3 it is the rest of the message, since AMF3 cannot be skipped without parsing it.
	Raw []byte
)

// Get returns the value of a property, nil when there is none.
func (o Object) Get(name string) any {
	for _, p := range o.Props {
		if p.Name == name {
			return p.Value
		}
	}
	return nil
}

// Text returns a string property, empty when there is none.
func (o Object) Text(name string) string {
	s, _ := o.Get(name).(string)
	return s
}

// Set replaces a property or appends it.
func (o *Object) Set(name string, value any) {
	for i := range o.Props {
		if o.Props[i].Name == name {
			o.Props[i].Value = value
			return
		}
	}
	o.Props = append(o.Props, Property{name, value})
}

// DecodeAMF0 decodes all values in b. The result does not alias b, and takes at most some
// 16 KB more than b.
func DecodeAMF0(b []byte) ([]any, error) {
	r := amfReader{b: b}
	values := make([]any, 0, 5) // fits most commands
	for len(r.b) > 0 {
		values = append(values, r.value(0))
	}
	if r.err != nil {
		return nil, r.err
	}
	return values, nil
}

// amfReader keeps its first error. After an error it has no input left and returns zero values.
type amfReader struct {
	b      []byte
	err    error
	values int // read so far
}

func (r *amfReader) fail(err error) {
	r.b = nil
	r.err = cmp.Or(r.err, err)
}

func (r *amfReader) take(n uint64) []byte {
	if n > uint64(len(r.b)) {
		r.fail(ErrAMFShort)
		return nil
	}
	head := r.b[:n]
	r.b = r.b[n:]
	return head
}

// uint reads a big-endian integer of size bytes.
func (r *amfReader) uint(size uint64) (n uint64) {
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

// text reads a string whose length prefix has size bytes.
func (r *amfReader) text(size uint64) string { return string(r.take(r.uint(size))) }

func (r *amfReader) value(depth int) any {
	if depth > maxDepth {
		r.fail(ErrAMFDepth)
		return nil
	}
	r.values++
	if r.values > maxValues {
		r.fail(ErrAMFCount)
		return nil
	}
	encoded := r.b
	switch marker := r.uint(1); marker {
	case markerNumber:
		return math.Float64frombits(r.uint(8))
	case markerBoolean:
		return r.uint(1) != 0
	case markerString:
		return r.text(2)
	case markerLongString:
		return r.text(4)
	case markerNull:
		return nil
	case markerUndefined:
		return Undefined{}
	case markerObject:
		return Object{Props: r.properties(depth)}
	case markerTypedObject:
		return Object{Class: r.text(2), Props: r.properties(depth)}
	case markerECMAArray:
		r.take(4) // the count, which many encoders get wrong
		return ECMAArray(r.properties(depth))
	case markerStrictArray:
		return r.strictArray(depth)
	default:
		r.skip(marker)
		return Raw(slices.Clone(encoded[:len(encoded)-len(r.b)]))
	}
}

func (r *amfReader) skip(marker uint64) {
	switch marker {
	case markerUnsupported:
	case markerReference:
		r.take(2)
	case markerDate:
		r.take(8 + 2) // milliseconds and time zone
	case markerXML:
		r.take(r.uint(4))
	case markerAVMPlus:
		r.b = nil
	default:
		r.fail(fmt.Errorf("%w: 0x%02x", ErrAMFMarker, marker))
	}
}

func (r *amfReader) properties(depth int) []Property {
	props := make([]Property, 0, 16) // on the stack, so that the result is allocated once
	for r.err == nil && !bytes.HasPrefix(r.b, []byte{0, 0, markerObjectEnd}) {
		props = append(props, Property{r.text(2), r.value(depth + 1)})
	}
	r.take(3)
	return slices.Clone(props)
}

func (r *amfReader) strictArray(depth int) (list StrictArray) {
	for n := r.uint(4); n > 0 && r.err == nil; n-- {
		list = append(list, r.value(depth+1))
	}
	return list
}

// AppendAMF0 encodes the types that [DecodeAMF0] returns. Any other becomes undefined.
func AppendAMF0(b []byte, values ...any) []byte {
	for _, v := range values {
		b = appendValue(b, v)
	}
	return b
}

func appendValue(b []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return append(b, markerNull)
	case float64:
		return binary.BigEndian.AppendUint64(append(b, markerNumber), math.Float64bits(v))
	case bool:
		if v {
			return append(b, markerBoolean, 1)
		}
		return append(b, markerBoolean, 0)
	case string:
		if len(v) > math.MaxUint16 {
			b = binary.BigEndian.AppendUint32(append(b, markerLongString), uint32(len(v)))
			return append(b, v...)
		}
		return appendText(append(b, markerString), v)
	case Object:
		if v.Class != "" {
			return appendProperties(appendText(append(b, markerTypedObject), v.Class), v.Props)
		}
		return appendProperties(append(b, markerObject), v.Props)
	case ECMAArray:
		return appendProperties(binary.BigEndian.AppendUint32(append(b, markerECMAArray), uint32(len(v))), v)
	case StrictArray:
		b = binary.BigEndian.AppendUint32(append(b, markerStrictArray), uint32(len(v)))
		return AppendAMF0(b, v...)
	case Raw:
		return append(b, v...)
	default:
		return append(b, markerUndefined)
	}
}

func appendText(b []byte, s string) []byte {
	s = s[:min(len(s), math.MaxUint16)]
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

func appendProperties(b []byte, props []Property) []byte {
	for _, p := range props {
		b = appendValue(appendText(b, p.Name), p.Value)
	}
	return append(b, 0, 0, markerObjectEnd)
}
