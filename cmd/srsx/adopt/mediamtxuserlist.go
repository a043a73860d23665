package adopt

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/inet"
)

// This file reads authInternalUsers from the file, its default and the variables, and writes the origin's list.

const defaultUsers = `[
	{"user": "any", "permissions": [{"action": "publish"}, {"action": "read"}, {"action": "playback"}]},
	{"user": "any", "ips": ["127.0.0.1", "::1"], "permissions": [{"action": "api"}, {"action": "metrics"}, {"action": "pprof"}]}]`

func (f *mtxFile) readUsers() (users []mtxUser, err error) {
	encoded := []byte(defaultUsers)
	if value := f.values[strings.ToLower(usersKey)]; value != nil {
		encoded, err = json.Marshal(value)
	}
	if err == nil {
		decoder := json.NewDecoder(strings.NewReader(string(encoded)))
		decoder.DisallowUnknownFields() // it may be a guard
		err = decoder.Decode(&users)
	}

	users = f.withVariables(users)
	for i := 0; err == nil && i < len(users); i++ {
		users[i].networks, err = inet.ParseNetworks(users[i].IPs...)
	}

	return users, err
}

// withVariables returns users as the variables change them. They replace single fields, also of the default users.
func (f *mtxFile) withVariables(users []mtxUser) []mtxUser {
	for _, list := range []string{"RTSP_AUTHINTERNALUSERS", "MTX_AUTHINTERNALUSERS"} {
		users = changeItems(f, list, users, func(item string, user *mtxUser) {
			f.override(item+"_USER", &user.User)
			f.override(item+"_PASS", &user.Pass)
			if f.hasVariable(item + "_IPS") { // _IPS_0 empties the list
				ips, _ := f.env(item + "_IPS")
				user.IPs = strings.Fields(strings.ReplaceAll(ips, ",", " "))
			}

			user.Permissions = f.changePermissions(item+"_PERMISSIONS", user.Permissions)
		})
	}

	return users
}

// changePermissions returns a list as the variables with a prefix change it.
func (f *mtxFile) changePermissions(prefix string, old []mtxPermission) []mtxPermission {
	return changeItems(f, prefix, old, func(item string, permission *mtxPermission) {
		f.override(item+"_ACTION", &permission.Action)
		f.override(item+"_PATH", &permission.Path)
	})
}

// override gives a field the value of a variable, if that is set.
func (f *mtxFile) override(variable string, field *string) {
	if value, isSet := f.env(variable); isSet {
		*field = value
	}
}

// changeItems returns a changed copy of a list, which grows as long as variables name the next index.
func changeItems[T any](f *mtxFile, name string, old []T, change func(name string, item *T)) []T {
	items := []T{} // MediaMTX refuses null
	if value, isSet := f.env(name); isSet && value == "" {
		return items
	}

	for i := 0; i < len(old) || f.hasVariable(fmt.Sprint(name, "_", i)); i++ {
		var item T
		if i < len(old) {
			item = old[i]
		}

		change(fmt.Sprint(name, "_", i), &item)
		items = append(items, item)
	}

	return items
}

func (f *mtxFile) hasVariable(prefix string) bool {
	return slices.ContainsFunc(f.environ, func(variable string) bool { return strings.HasPrefix(variable, prefix) })
}

// survivesVariables reports whether a list stays the same at an origin that still has the variables.
func (f *mtxFile) survivesVariables(users []mtxUser) bool {
	return usersText(f.withVariables(users)) == usersText(users)
}

func usersText(users []mtxUser) string {
	if len(users) == 0 {
		return "[]"
	}

	var text strings.Builder
	for _, user := range users {
		line, _ := json.Marshal(user) // cannot fail
		fmt.Fprintf(&text, "\n  - %s", line)
	}

	return text.String()
}

// writeUsers puts the origin's users into the copy, with those of the variables. A further origin then has them too.
func (f *mtxFile) writeUsers() {
	if f.originUsers == nil {
		return
	}

	for _, g := range f.all {
		if g.place == "" && strings.EqualFold(g.key, usersKey) {
			f.variables = append(f.variables, "unset "+g.name)
			f.hasNewSecrets = true
		}
	}

	if f.hasNewSecrets {
		f.note("The copy has the users and passwords of the variables, so only you can read it.", "Let the user of MediaMTX read it.")
	}
	if f.hasNewSecrets || usersText(f.originUsers) != usersText(f.users) {
		f.change(usersKey, usersText(f.originUsers))
	}
}

// reserveAPI makes the peer the only user of a Control API that was off, and returns its login. It
// returns "" if it cannot. The copy gets only a hash, because other users may be able to read it.
func (f *mtxFile) reserveAPI() (login string) {
	refusesHashes := slices.Contains(slices.Concat(f.list("rtspAuthMethods"), f.list("authMethods")), "digest")
	if f.originUsers == nil || refusesHashes || !f.surelyHas("apiAllowOrigin") {
		return ""
	}

	var users []mtxUser
	for _, user := range f.originUsers {
		users = append(users, user.without("api"))
	}

	password := rand.Text()
	hash := sha256.Sum256([]byte(password))
	users = append(users, mtxUser{User: "srsx", Pass: "sha256:" + base64.StdEncoding.EncodeToString(hash[:]), Permissions: []mtxPermission{{Action: "api"}}})
	if !f.survivesVariables(users) {
		return ""
	}

	f.originUsers = users
	if f.surelyHas("apiAllowOrigins") && !f.hasKey("apiAllowOrigin") {
		f.change("apiAllowOrigins", "[]")
	} else {
		f.change("apiAllowOrigin", `""`)
	}

	return "srsx:" + password
}
