package itemfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"srsx/cluster/internal/durable"
	"srsx/fsm"
)

// The files beside that of the items, by their suffix.
const (
	// addressSuffix has the address of the items' log.
	addressSuffix = ".address"
	asideSuffix   = ".unused"
	// pendingSuffix has items that an older release has brought from another cluster, and not yet judged.
	pendingSuffix = ".previous"
)

// Disk is the file of a peer's items and those beside it. It implements shared.Disk.
type Disk struct {
	path    string
	owner   string // names the cluster that the items belong to
	room    int    // bytes that may be appended before the next rewrite
	address string // to save with the next write; empty: it is saved

	file   *os.File // open from Preload to Load, so that no other file can get its inode
	parsed contents
}

// NewDisk returns the disk with the items at path. It reads nothing yet.
func NewDisk(path string) *Disk { return &Disk{path: path} }

// Path names the file of the items.
func (d *Disk) Path() string { return d.path }

// Preload reads the items while another process may still write them. Load then reads only the rest, which
// keeps a hot restart short. It fails for a damaged file, because a peer without its rules admits all clients.
func (d *Disk) Preload() error {
	if err := d.readOn(); err != nil {
		return fmt.Errorf("read %s: %w; it has the shared configuration and the stream keys. "+
			"Remove it if other peers or a backup have them", d.path, err)
	}

	return nil
}

// Poll is Preload for a process that follows the file. It reports whether there may be new items since the last call.
func (d *Disk) Poll() (items fsm.Tables, changed bool, err error) {
	file := d.file
	size := d.parsed.size
	if err := d.readOn(); err != nil {
		return items, false, err
	}

	return d.parsed.tables.Copy(), d.file != file || d.parsed.size != size, nil
}

// IsTorn reports whether the last Preload or Poll has ignored the end of the file. After a crash, that is a
// change which was never confirmed. It cannot be told from a file that was cut or damaged later.
func (d *Disk) IsTorn() bool { return d.parsed.isTorn }

// readOn parses what was appended since the last call, or the whole file if it was replaced.
func (d *Disk) readOn() error {
	if !d.isCurrent() {
		d.Close()
		d.parsed = contents{tables: fsm.NewTables()}

		file, err := os.Open(d.path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		d.file = file
	}

	if _, err := d.file.Seek(d.parsed.size, io.SeekStart); err != nil {
		return err
	}
	rest, err := io.ReadAll(d.file)
	if err != nil {
		return err
	}

	return d.parsed.decode(rest)
}

func (d *Disk) isCurrent() bool {
	if d.file == nil {
		return false
	}

	opened, err := d.file.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(d.path)

	return err == nil && os.SameFile(opened, named)
}

// Close releases what Preload holds.
func (d *Disk) Close() {
	if d.file != nil {
		_ = d.file.Close() // read-only
	}

	d.file = nil
	d.parsed = contents{}
}

// Load returns the saved items, and the owner and address of their log. Without a file, all are empty.
func (d *Disk) Load() (items fsm.Tables, owner, address string, err error) {
	defer d.Close()

	err = d.resumePending()
	if err == nil {
		err = d.Preload()
	}
	if err != nil {
		return items, "", "", err
	}

	text, err := os.ReadFile(d.path + addressSuffix)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return items, "", "", err
	}

	return d.parsed.tables, d.parsed.owner, strings.TrimSpace(string(text)), nil
}

// resumePending makes pending items the saved ones again, unless their new cluster has sent its own.
func (d *Disk) resumePending() error {
	pending := d.path + pendingSuffix
	if !exists(pending) {
		return nil
	}
	if exists(d.path) {
		return d.moveAside(pending)
	}

	return os.Rename(pending, d.path)
}

// Label sets the owner and the address for the following writes.
func (d *Disk) Label(owner, address string) {
	d.owner = owner
	d.room = 0
	d.address = address
}

// Append makes the changed items durable. It replaces the file by all items, which include them: the first time,
// after an error, and when the file has doubled.
func (d *Disk) Append(changed []fsm.Item, all fsm.Tables) error {
	frames := appendItems(nil, changed)
	if len(frames) > d.room || d.appendFrames(frames) != nil {
		return d.Rewrite(all)
	}
	d.room -= len(frames)

	return d.saveAddress()
}

func (d *Disk) appendFrames(frames []byte) error {
	file, err := os.OpenFile(d.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(frames)
	return errors.Join(err, file.Sync(), file.Close())
}

// Rewrite replaces the saved items, atomically.
func (d *Disk) Rewrite(all fsm.Tables) error {
	d.room = 0
	content := appendFrame(nil, []byte(d.owner))
	content = appendItems(content, slices.Collect(all.All()))
	// A crash can only tear an appended frame. This empty one makes sure that damage to the items
	// before it is never taken for that.
	content = appendFrame(content, fsm.AppendBatch(nil, time.Time{}, nil))
	if err := durable.WriteFile(d.path, content); err != nil {
		return fmt.Errorf("save %s: %w", d.path, err)
	}
	d.room = len(content) + slack

	return d.saveAddress()
}

// saveAddress follows the items, so that a crash never leaves those of another log under this address.
func (d *Disk) saveAddress() error {
	if d.address == "" {
		return nil
	}

	if err := durable.WriteFile(d.path+addressSuffix, []byte(d.address+"\n")); err != nil {
		return fmt.Errorf("save %s: %w", d.path+addressSuffix, err)
	}
	d.address = ""

	return nil
}

// SetAside moves the saved items to the file that HasAside names.
func (d *Disk) SetAside() error { return d.moveAside(d.path) }

// moveAside keeps an earlier file under a name with its time.
func (d *Disk) moveAside(from string) error {
	to := d.path + asideSuffix
	if earlier, err := os.Stat(to); err == nil {
		if err := os.Rename(to, to+earlier.ModTime().UTC().Format("-20060102T150405.000")); err != nil {
			return err
		}
	}

	return os.Rename(from, to)
}

// HasAside reports whether there is a file of items that were set aside.
func (d *Disk) HasAside() (path string, found bool) {
	return d.path + asideSuffix, exists(d.path + asideSuffix)
}

// ReadAside returns the items that were set aside.
func (d *Disk) ReadAside() (fsm.Tables, error) {
	items, _, err := Read(d.path + asideSuffix)
	return items, err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
