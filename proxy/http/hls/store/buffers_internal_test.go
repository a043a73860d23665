package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strconv"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

// putInBuffer stores a body as a download does, in several reads.
func putInBuffer(t rapid.TB, c *Cache, key string, body []byte) {
	err := c.Put(context.Background(), key, func(_ context.Context, item *Item, _ any) error {
		item.useBuffer(int64(len(body)))
		if item.buffer == nil {
			t.Fatalf("a body of %d bytes has no buffer", len(body))
		}

		return errors.Join(item.Begin(key, int64(len(body)), 0), item.readFrom(iotest.HalfReader(bytes.NewReader(body)), make([]byte, 1)))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A buffer that is used again too early would give one stream's media to the viewer of another.
func TestReaderKeepsItsBytesWhileBuffersAreReused(t *testing.T) {
	type reader struct {
		item *Item
		want []byte
	}

	rapid.Check(t, func(t *rapid.T) {
		c := NewCache(Space{Size: 8 * maxHeapBody})
		c.buffers.limit = 4 * maxHeapBody

		var bodies [][]byte
		var readers []reader

		for n := range 30 {
			bodies = append(bodies, bytes.Repeat([]byte{byte(n)}, maxHeapBody+rapid.IntRange(1, maxHeapBody/4).Draw(t, "size")))
			putInBuffer(t, c, strconv.Itoa(n), bodies[n])

			other := rapid.IntRange(max(n-3, 0), n).Draw(t, "other")
			if rapid.Bool().Draw(t, "is read") {
				if item, found := c.find(strconv.Itoa(other)); found {
					readers = append(readers, reader{item, bodies[other]})
				}
			}
			if rapid.Bool().Draw(t, "is removed") {
				c.Remove(strconv.Itoa(other))
			}
		}

		for _, r := range readers {
			if !bytes.Equal(r.item.now().heap, r.want) {
				t.Fatalf("body %d has changed under its reader", r.want[0])
			}

			r.item.Release()
		}

		if c.Used() > c.Size || c.buffers.idle > c.buffers.limit {
			t.Fatalf("%d bytes are used, and %d idle", c.Used(), c.buffers.idle)
		}

		c.Close()
	})
}

func TestLateReadTouchesNoFreedBuffer(t *testing.T) {
	c := NewCache(Space{Size: 8 * maxHeapBody}) // too small for an idle buffer
	defer c.Close()

	putInBuffer(t, c, "key", make([]byte, maxHeapBody+1))
	item, _ := c.find("key")
	part := item.now().heap

	c.Remove("key")
	item.Release()

	_, err := item.copyIfHeld(make([]byte, 1), part)
	if err == nil {
		t.Error("a released item was read")
	}
}

func TestBufferShowsNothingOfItsLastUse(t *testing.T) {
	c := NewCache(Space{Size: 64 * maxHeapBody})
	defer c.Close()

	putInBuffer(t, c, "first", bytes.Repeat([]byte("1"), maxHeapBody+100))
	first := &c.items["first"].buffer[0]
	c.Remove("first")

	want := bytes.Repeat([]byte("2"), maxHeapBody+1)
	putInBuffer(t, c, "second", want)

	item, _ := c.find("second")
	defer item.Release()

	if &item.buffer[0] != first {
		t.Error("the buffer was not used again")
	}

	got, err := io.ReadAll(item.NewReader(t.Context()))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("the second body has %d bytes, %v; want its own %d", len(got), err, len(want))
	}
}
