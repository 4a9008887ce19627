package kafka

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// errorResponse returns the response to a request, with the error code at the top level and for each requested item, as
// far as the format of the API has fields for it. ok is false if the format has no field for an error.
//
// It works for every API of the protocol, also for those that this listener does not serve. So it has no code for
// single APIs. Instead, it compares the names and types of the fields to find the requested item for each item in the
// response.
func errorResponse(req kmsg.Request, code int16) (resp kmsg.Response, ok bool) {
	resp = req.ResponseKind()
	if !hasError(reflect.TypeOf(resp).Elem()) {
		return nil, false
	}
	v := reflect.ValueOf(resp)
	setDefaults(v)
	setErrors(v.Elem(), reflect.ValueOf(req).Elem(), code)
	return resp, true
}

const errorField = "ErrorCode"

// hasError reports whether a struct type, or the item type of one of its lists, has an error code.
func hasError(t reflect.Type) bool {
	if _, ok := t.FieldByName(errorField); ok {
		return true
	}
	for i := range t.NumField() {
		if f := t.Field(i).Type; isList(f) && hasError(f.Elem()) {
			return true
		}
	}
	return false
}

func isList(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct
}

func setDefaults(v reflect.Value) {
	if d, ok := v.Interface().(interface{ Default() }); ok {
		d.Default()
	}
}

// setErrors sets the error code in resp, which is the response or an item of one of its lists. If resp contains lists
// whose items have an error code, setErrors adds an item with the error code for each requested item. The parameter req
// is the part of the request that corresponds to resp. setErrors finds the requested items in it.
func setErrors(resp, req reflect.Value, code int16) {
	for i := range resp.NumField() {
		field, name := resp.Field(i), resp.Type().Field(i).Name
		if name == errorField {
			field.SetInt(int64(code))
		}
		if !isList(field.Type()) || !hasError(field.Type().Elem()) {
			continue
		}
		asked := itemsOf(req, name)
		if len(asked) == 0 {
			continue
		}
		field.Set(reflect.MakeSlice(field.Type(), len(asked), len(asked)))
		for k, asked := range asked {
			item := field.Index(k)
			setDefaults(item.Addr())
			setIdentity(item, asked)
			if asked.Kind() == reflect.Struct {
				setErrors(item, asked, code)
			} else {
				item.FieldByName(errorField).SetInt(int64(code))
			}
		}
	}
}

// itemsOf returns the items of the request req that correspond to the items of a list in the response. name is the name
// of the list in the response.
//
//   - If req has a list with this name, itemsOf returns the items of this list.
//   - Otherwise it looks for lists with this name inside the items of req's lists, and returns the items of these inner
//     lists.
//   - If there are no such inner lists, or all of them are empty, it returns the items of all lists of req.
func itemsOf(req reflect.Value, name string) []reflect.Value {
	if list := req.FieldByName(name); list.IsValid() && list.Kind() == reflect.Slice {
		return elements(list)
	}
	var all, below []reflect.Value
	for i := range req.NumField() {
		if list := req.Field(i); list.Kind() == reflect.Slice && list.Type().Elem().Kind() != reflect.Uint8 {
			all = append(all, elements(list)...)
		}
	}
	for _, item := range all {
		if item.Kind() == reflect.Struct {
			if list := item.FieldByName(name); list.IsValid() && list.Kind() == reflect.Slice {
				below = append(below, elements(list)...)
			}
		}
	}
	if below != nil {
		return below
	}
	return all
}

func elements(list reflect.Value) []reflect.Value {
	out := make([]reflect.Value, list.Len())
	for i := range out {
		out[i] = list.Index(i)
	}
	return out
}

// setIdentity copies the fields that identify an item, such as its name or number, from the request (asked) to the
// response (item). These are all fields that have the same name and type in both. If asked is a single value and not a
// struct, setIdentity copies the value to the first field of item that has the same type.
func setIdentity(item, asked reflect.Value) {
	for i := range item.NumField() {
		field, name := item.Field(i), item.Type().Field(i).Name
		if name == errorField {
			continue
		}
		if asked.Kind() != reflect.Struct {
			if field.Type() == asked.Type() {
				field.Set(asked)
				return
			}
			continue
		}
		switch same := asked.FieldByName(name); {
		case !same.IsValid() || name == "UnknownTags":
		case same.Type() == field.Type():
			field.Set(same)
		case same.Addr().Type() == field.Type(): // only the response allows null
			field.Set(same.Addr())
		}
	}
}
