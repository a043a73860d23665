package main

import (
	"errors"
	"fmt"
	"strings"

	"srsx/proxy/admin"
	"srsx/proxy/identify"
)

// tokenEntry is a token of the system API that has a name and a role.
type tokenEntry struct {
	Name  string   `yaml:"name"`
	Role  string   `yaml:"role"`
	Token string   `yaml:"token"`
	From  []string `yaml:"from"`
}

// read completes an entry with its secret. Errors hold none.
func (e tokenEntry) read() (token admin.Token, err error) {
	token = admin.Token{Name: e.Name, Role: admin.Role(e.Role)}
	switch {
	case e.Name == "":
		return token, errors.New("name is missing")
	case token.Role != admin.Read && token.Role != admin.Write && token.Role != admin.Register:
		return token, fmt.Errorf("role %q is none of read, write, register", e.Role)
	case e.Token == "":
		return token, errors.New("token is missing")
	}
	if token.From, err = identify.ParseNetworks(e.From...); err != nil {
		return token, fmt.Errorf("from: %w", err)
	}
	if token.Secret, err = readSecret(e.Token); err != nil {
		return token, fmt.Errorf("token: %w", err)
	}
	if token.Role == admin.Register && strings.Contains(token.Secret, "/") {
		return token, errors.New("token holds a slash, which a part of a path cannot")
	}
	return token, nil
}

// accessOf says who may use the system API by a configuration.
func (a *agent) accessOf(c *config) admin.Access {
	return admin.Access{
		Token: c.token, RegisterToken: c.registerToken, Tokens: c.tokens, From: c.systemAllow,
		Hosts: []string{a.config.advertise, a.node},
	}
}
