package config

import (
	"errors"
	"slices"
	"strings"

	"srsx/proxy/admin"
)

// The variables with which the proxy of SRS 8 guards registration.
const (
	authEnabledVariable = "PROXY_HTTP_API_AUTH_ENABLED"
	authTypeVariable    = "PROXY_HTTP_API_AUTH_TYPE"
	authTokenVariable   = "PROXY_HTTP_API_AUTH_TOKEN"
)

// resolveRegisterAuth turns those variables into one more token with the role "register". Errors
// show no value, because the token may be in the wrong variable.
func (c *Config) resolveRegisterAuth() error {
	if !c.RegisterAuthEnabled {
		switchIsMissing := c.RegisterAuthType != "" && !c.IsSet(authEnabledVariable)
		if c.RegisterAuthToken != "" || switchIsMissing {
			c.warn("%s and %s have no effect; set %s=on to guard registration", authTypeVariable, authTokenVariable, authEnabledVariable)
		}
		return nil
	}
	if !strings.EqualFold(strings.TrimSpace(c.RegisterAuthType), "bearer") {
		return errors.New(authTypeVariable + ": set it to bearer, the only type, because " + authEnabledVariable + " is on")
	}
	if c.RegisterAuthToken == "" {
		return errors.New(authTokenVariable + ": set it to the token that origins send, because " + authEnabledVariable + " is on")
	}
	// The first token with a secret counts, so no entry of "tokens" gives this one more rights.
	c.tokens = slices.Insert(c.tokens, 0, admin.Token{Name: authTokenVariable, Role: admin.Register, Secret: c.RegisterAuthToken})
	return nil
}

// srsSecret is the syntax of a secret that may come from a configuration of SRS. SRS has no @FILE,
// so the text after an @ may be the secret itself, and no error shows it.
func srsSecret() syntax {
	s := secret(acceptAny)
	s.parse = func(text string) (any, error) {
		value, err := ReadSecret(text)
		if err != nil && strings.HasPrefix(text, "@") {
			return nil, errors.New("starts with @, but names no readable file with only the token; " +
				"if the token itself starts with @, put it in a file and give @FILE")
		}
		return value, err
	}
	return s
}
