package store_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"srsx/lb"
	"srsx/proxy/gate/permits"
	"srsx/proxy/http/hls/store"
	"srsx/test/kit/waittest"
)

type (
	items = store.Cache
	item  = store.Item
)

const roomy = 256 << 20 // bytes

func open(t *testing.T, config store.Space) *items {
	t.Helper()
	c := store.NewCache(config)
	t.Cleanup(c.Close)
	return c
}

// fixed returns a fetch of a constant body.
func fixed(text string, fresh time.Duration) store.Fetch {
	return func(_ context.Context, i *item, _ any) error {
		if err := i.Begin(text, int64(len(text)), fresh); err != nil {
			return err
		}
		_, err := io.WriteString(i, text)
		return err
	}
}

// read gets an item and reads all of it.
func read(t *testing.T, c *items, name string, fetch store.Fetch) (text string, found bool, err error) {
	t.Helper()
	i, found := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, name, fetch)
	defer i.Release()
	_, err = i.Wait(t.Context())
	if err != nil {
		return "", found, err
	}
	b, err := io.ReadAll(i.NewReader(t.Context()))
	return string(b), found, err
}

// All readers get the body while it arrives.
func TestOneFetchServesAll(t *testing.T) {
	for name, config := range map[string]store.Space{"memory": {Size: roomy}, "folder": {Size: roomy, Dir: t.TempDir()}} {
		t.Run(name, func(t *testing.T) {
			c := open(t, config)
			content := make([]byte, 1<<20)
			_, _ = rand.NewChaCha8([32]byte{}).Read(content)
			var fetches atomic.Int32
			half := make(chan struct{})
			fetch := func(_ context.Context, i *item, _ any) error {
				fetches.Add(1)
				if err := i.Begin("what", -1, time.Hour); err != nil {
					return err
				}
				for at := 0; at < len(content); at += 10_000 {
					if at > len(content)/2 {
						<-half
					}
					if _, err := i.Write(content[at:min(at+10_000, len(content))]); err != nil {
						return err
					}
				}
				return nil
			}
			const readers = 20
			var reading, begun sync.WaitGroup
			begun.Add(readers)
			for range readers {
				reading.Go(func() {
					i, _ := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, "a", fetch)
					defer i.Release()
					if what, err := i.Wait(t.Context()); what != "what" || err != nil {
						t.Errorf("Wait = %q, %v", what, err)
					}
					r := i.NewReader(t.Context())
					first := make([]byte, 1000)
					_, err := io.ReadFull(r, first)
					begun.Done()
					rest, restErr := io.ReadAll(r)
					if err != nil || restErr != nil || !bytes.Equal(first, content[:1000]) || !bytes.Equal(rest, content[1000:]) {
						t.Errorf("read %d bytes, %v, %v; want all %d", len(first)+len(rest), err, restErr, len(content))
					}
				})
			}
			begun.Wait() // before the second half exists
			close(half)
			reading.Wait()
			if n := fetches.Load(); n != 1 {
				t.Errorf("%d fetches; want 1", n)
			}
		})
	}
}

func TestOnlyExpiredItemsAreFetchedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := store.NewCache(store.Space{Size: roomy})
		defer c.Close()
		n := 0
		fetch := func(ctx context.Context, i *item, was any) error {
			n++
			text, _ := was.(string)
			text += strconv.Itoa(n)
			return fixed(text, time.Second)(ctx, i, was)
		}
		for _, want := range []struct {
			text  string
			found bool
		}{{"1", false}, {"1", true}, {"12", false}, {"12", true}, {"123", false}} {
			if text, found, err := read(t, c, "a", fetch); text != want.text || found != want.found || err != nil {
				t.Errorf("got %q, found %v, %v; want %+v", text, found, err, want)
			}
			time.Sleep(600 * time.Millisecond)
		}
	})
}

func TestErrorsAreCachedForASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := store.NewCache(store.Space{Size: roomy})
		defer c.Close()
		errFetch := errors.New("no luck")
		fetches := 0
		fetch := func(context.Context, *item, any) error { fetches++; return errFetch }
		for range 100 {
			if _, _, err := read(t, c, "a", fetch); !errors.Is(err, errFetch) {
				t.Fatalf("err = %v; want that of the fetch", err)
			}
		}
		if fetches != 1 {
			t.Errorf("%d fetches; want 1", fetches)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if used := c.Used(); used != 0 {
			t.Errorf("a second later the error takes %d bytes", used)
		}
		if text, _, err := read(t, c, "a", fixed("x", time.Second)); text != "x" || err != nil {
			t.Errorf("a second later: %q, %v; want another fetch", text, err)
		}
	})
}

// A long-lived item must not keep the first client's connection in memory.
func TestItemReleasesTheFirstContext(t *testing.T) {
	type key struct{}
	c := open(t, store.Space{Size: roomy})
	connection := new([1 << 10]byte)
	there := weak.Make(connection)
	i, _ := c.Get(context.WithValue(t.Context(), key{}, connection), permits.Unguarded(), lb.Stream{}, "a", fixed("x", time.Hour))
	if _, err := io.ReadAll(i.NewReader(t.Context())); err != nil {
		t.Fatal(err)
	}
	i.Release()
	waittest.Eventually(t, "the connection is garbage", func() bool {
		runtime.GC()
		return there.Value() == nil
	})
}

// Readers get the error, and the next request fetches again.
func TestBrokenBodiesAreNotCached(t *testing.T) {
	c := open(t, store.Space{Size: roomy})
	errCut := errors.New("cut")
	for name, broken := range map[string]store.Fetch{
		"the fetch fails": func(_ context.Context, i *item, _ any) error {
			_ = i.Begin("", -1, time.Hour)
			_, _ = io.WriteString(i, "ha")
			return errCut
		},
		"it is shorter than it was to be": func(_ context.Context, i *item, _ any) error {
			_ = i.Begin("", 4, time.Hour)
			_, err := io.WriteString(i, "ha")
			return err
		},
	} {
		if text, _, err := read(t, c, "a", broken); text != "ha" || (!errors.Is(err, errCut) && !errors.Is(err, io.ErrUnexpectedEOF)) {
			t.Errorf("%s: %q, %v; want what there was and an error", name, text, err)
		}
		// The error may be known before the item is gone.
		for {
			text, _, err := read(t, c, "a", fixed("half", 0))
			if err == nil {
				if text != "half" {
					t.Errorf("%s: then %q; want another fetch", name, text)
				}
				break
			}
		}
	}
}

func TestFetchEndsWithItsLastReader(t *testing.T) {
	c := open(t, store.Space{Size: roomy})
	ended := make(chan struct{})
	endless := func(ctx context.Context, i *item, _ any) error {
		defer close(ended)
		_ = i.Begin("", -1, time.Hour)
		<-ctx.Done()
		return ctx.Err()
	}
	ctx, leave := context.WithCancel(t.Context())
	first, _ := c.Get(ctx, permits.Unguarded(), lb.Stream{}, "a", endless)
	second, found := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, "a", endless)
	leave()
	first.Release()
	if _, err := io.ReadAll(first.NewReader(ctx)); !errors.Is(err, context.Canceled) {
		t.Errorf("a reader whose context ended: %v", err)
	}
	select {
	case <-ended:
		t.Error("the fetch ended with its first reader; another waits")
	case <-time.After(20 * time.Millisecond):
	}
	second.Release()
	<-ended
	if text, again, err := read(t, c, "a", fixed("new", time.Hour)); !found || again || text != "new" || err != nil {
		t.Errorf("found %v, then %v %q, %v; want a new fetch", found, again, text, err)
	}
}

func TestSizeIsBounded(t *testing.T) {
	const size, one = 4 << 20, 200 << 10
	c := open(t, store.Space{Size: size})
	text := string(make([]byte, one))
	countCached := func() (count int) {
		for n := range 100 {
			if i, found := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, strconv.Itoa(n), func(context.Context, *item, any) error { return io.EOF }); found {
				if _, err := i.Wait(t.Context()); err == nil {
					count++
				}
				i.Release()
			} else {
				i.Release()
			}
		}
		return count
	}
	for n := range 100 {
		if _, _, err := read(t, c, strconv.Itoa(n), fixed(text, time.Hour)); err != nil {
			t.Fatal(err)
		}
		// Keep the first item in use.
		if _, found, _ := read(t, c, "0", fixed(text, time.Hour)); n > 0 && !found {
			t.Fatalf("the item in use is evicted after %d others", n)
		}
	}
	if n := countCached(); n < size/one-3 || n > size/one {
		t.Errorf("%d items of %d bytes are kept in %d", n, one, size)
	}
}

// An item with a stalled reader is evicted last, but the size limit always holds.
func TestReadersCannotFillTheCache(t *testing.T) {
	const size, one = 4 << 20, 500 << 10
	c := open(t, store.Space{Size: size})
	text := string(make([]byte, one))
	var slow []*item
	for n := range 20 {
		i, _ := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, strconv.Itoa(n), fixed(text, time.Hour))
		slow = append(slow, i)
		if b, err := io.ReadAll(i.NewReader(t.Context())); len(b) != one || err != nil {
			t.Fatalf("item %d: %d bytes, %v", n, len(b), err)
		}
	}
	whole := 0
	for n, i := range slow {
		b, err := io.ReadAll(i.NewReader(t.Context()))
		if len(b) == one && err == nil {
			whole++
		} else if !errors.Is(err, store.ErrEvicted) {
			t.Errorf("item %d: %d bytes, %v", n, len(b), err)
		}
		i.Release()
	}
	if whole == 0 || whole > size/one {
		t.Errorf("%d items of %d bytes are held in %d", whole, one, size)
	}
}

func TestTooLongIsRefused(t *testing.T) {
	c := open(t, store.Space{Size: 1 << 20})
	if _, _, err := read(t, c, "told", func(_ context.Context, i *item, _ any) error { return i.Begin("", c.MaxItemSize()+1, time.Hour) }); !errors.Is(err, store.ErrTooLong) {
		t.Errorf("announced as too long: %v; want ErrTooLong", err)
	}
	text, _, err := read(t, c, "endless", func(_ context.Context, i *item, _ any) error {
		if err := i.Begin("", -1, time.Hour); err != nil {
			return err
		}
		for {
			if _, err := i.Write(make([]byte, 1000)); err != nil {
				return err
			}
		}
	})
	if !errors.Is(err, store.ErrTooLong) || int64(len(text)) > c.MaxItemSize() || len(text) < 100_000 {
		t.Errorf("endless: %d bytes, %v; want up to %d and ErrTooLong", len(text), err, c.MaxItemSize())
	}
}

func TestReaderSeeks(t *testing.T) {
	c := open(t, store.Space{Size: roomy})
	for _, text := range []string{"0123456789", string(bytes.Repeat([]byte("0123456789"), 10_000))} {
		i, _ := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, strconv.Itoa(len(text)), fixed(text, time.Hour))
		if _, err := i.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		r := i.NewReader(t.Context())
		for whence, offset := range []int64{3, 2, -7} {
			at, err := r.Seek(offset, whence)
			b := make([]byte, 2)
			if _, readErr := io.ReadFull(r, b); err != nil || readErr != nil || string(b) != text[at:at+2] {
				t.Errorf("Seek(%d, %d) = %d, %v; read %q", offset, whence, at, err, b)
			}
		}
		if _, err := r.Seek(-1, io.SeekStart); err == nil {
			t.Error("a place before the start is found")
		}
		i.Release()
	}
}

// A complete item is found even before its fetch returns.
func TestCompleteItemIsFoundAtOnce(t *testing.T) {
	c := open(t, store.Space{Size: roomy})
	returns := make(chan struct{})
	i, _ := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, "part", func(ctx context.Context, i *item, was any) error {
		err := fixed("text", time.Hour)(ctx, i, was)
		<-returns
		return errors.Join(err, ctx.Err())
	})
	text := make([]byte, len("text"))
	if _, err := io.ReadFull(i.NewReader(t.Context()), text); err != nil {
		t.Fatal(err)
	}
	i.Release()
	i, found := c.Find(permits.Unguarded(), lb.Stream{}, "part")
	close(returns)
	if !found {
		t.Fatal("the item is not there")
	}
	if all, err := io.ReadAll(i.NewReader(t.Context())); string(all) != "text" || err != nil {
		t.Errorf("it holds %q, %v", all, err)
	}
	i.Release()
}

func TestRenameReplacesAnItem(t *testing.T) {
	c := open(t, store.Space{Size: roomy})
	if _, _, err := read(t, c, "newest", fixed("1", time.Hour)); err != nil {
		t.Fatal(err)
	}
	second := func(ctx context.Context, i *item, was any) error {
		defer i.Rename("newest")
		return fixed("2", time.Hour)(ctx, i, was)
	}
	if text, _, err := read(t, c, "second", second); text != "2" || err != nil {
		t.Fatalf("%q, %v", text, err)
	}
	for {
		i, found := c.Find(permits.Unguarded(), lb.Stream{}, "newest")
		if !found {
			t.Fatal("nothing has the name")
		}
		text, err := io.ReadAll(i.NewReader(t.Context()))
		i.Release()
		if err != nil {
			t.Fatal(err)
		}
		if string(text) == "2" { // its fetch ends after it has been read
			break
		}
	}
	if _, found := c.Find(permits.Unguarded(), lb.Stream{}, "second"); found {
		t.Error("the former name still leads to it")
	}
}

// An empty item is complete at once, even before its fetch returns.
func TestRenameReplacesACompleteItemDuringItsFetch(t *testing.T) {
	c := open(t, store.Space{Size: roomy})
	returns := make(chan struct{})
	defer close(returns)
	refused, _ := c.Get(t.Context(), permits.Unguarded(), lb.Stream{}, "newest", func(_ context.Context, i *item, _ any) error {
		err := i.Begin("refused", 0, time.Hour)
		<-returns
		return err
	})
	defer refused.Release()
	if _, err := refused.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := read(t, c, "second", func(ctx context.Context, i *item, was any) error {
		defer i.Rename("newest")
		return fixed("2", time.Hour)(ctx, i, was)
	}); err != nil {
		t.Fatal(err)
	}
	i, found := c.Find(permits.Unguarded(), lb.Stream{}, "newest")
	if !found {
		t.Fatal("nothing has the name")
	}
	defer i.Release()
	if what, err := i.Wait(t.Context()); what != "2" || err != nil {
		t.Errorf("the name leads to %q, %v; want what took it", what, err)
	}
}
