package fsm

import "github.com/tidwall/btree"

// tree is a [btree.BTreeG] without locks. As a field's type, the generic struct itself would be compiled
// again in each package that imports this one, directly or not.
type tree[T any] interface {
	Len() int
	Get(key T) (item T, found bool)
	GetHint(key T, hint *btree.PathHint) (item T, found bool)
	GetAt(position int) (item T, found bool)
	Max() (item T, found bool)
	Scan(yield func(T) bool)
	Ascend(from T, yield func(T) bool)
	Set(item T) (replaced T, found bool)
	Load(item T) (replaced T, found bool)
	Delete(key T) (deleted T, found bool)
}

func newTree[T any](less func(a, b T) bool) tree[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

// copyTree takes constant time. The two trees share their nodes until one of them changes.
func copyTree[T any](t tree[T]) tree[T] {
	return t.(*btree.BTreeG[T]).Copy() //nolint:errcheck // newTree makes no other kind
}
