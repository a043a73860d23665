package kind

import "reflect"

// Union returns what holds for at least one of the dialects: each flag that one has, and each element of their
// lists, once. It visits all fields, so a new flag or list needs no code here. The other fields, such as the path
// of WHIP, have a meaning only for one origin, and stay zero.
func Union(dialects ...Dialect) Dialect {
	var all Dialect
	for i := range dialects {
		merge(reflect.ValueOf(&all).Elem(), reflect.ValueOf(&dialects[i]).Elem())
	}

	return all
}

func merge(all, one reflect.Value) {
	switch all.Kind() {
	case reflect.Bool:
		all.SetBool(all.Bool() || one.Bool())
	case reflect.Slice:
		for i := range one.Len() {
			addOnce(all, one.Index(i))
		}
	case reflect.Struct:
		for i := range all.NumField() {
			merge(all.Field(i), one.Field(i))
		}
	default: // TestUnionDropsNoField lists these
	}
}

func addOnce(list, element reflect.Value) {
	for i := range list.Len() {
		if list.Index(i).Equal(element) {
			return
		}
	}

	list.Set(reflect.Append(list, element))
}
