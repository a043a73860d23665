package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A variable PROXY_NAME that is no setting may be a guard of a later version of SRS's proxy, or one with a typing error.
// To ignore it would admit everybody. So a peer starts only if it knows that the variable guards nothing.

const variablePrefix = "PROXY_"

var (
	serviceLink = regexp.MustCompile(`_(SERVICE_(HOST|PORT(_\w+)?)|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$`)
	// quantity matches a name that stands for a time, a size or a port. Alone, such a value refuses no client.
	quantity = regexp.MustCompile(`_(TIMEOUT|TTL|INTERVAL|DELAY|SIZE|BUFFERS?|THREADS|WORKERS|PORT|PID|VERSION)$`)
	// outboundProxy and outboundLogin match how other programs are told of a web proxy.
	outboundProxy = regexp.MustCompile(`^PROXY_(HOST|HOSTNAME|SERVER|URL|URI|ADDR|ADDRESS|HTTP|HTTPS)$`)
	outboundLogin = regexp.MustCompile(`^PROXY_(USER|USERNAME|PASS|PASSWORD|SCHEME|BYPASS)$`)
)

// checkVariables warns of each variable PROXY_NAME that is no setting. It returns an error that names all which may be guards.
// It shows no value, since any may be a secret.
func (c *Config) checkVariables(src Source, dotenv map[string]given) error {
	unknown := src.unknownVariables(dotenv)
	names := slices.Sorted(maps.Keys(unknown))
	hasOutboundProxy := slices.ContainsFunc(names, func(name string) bool { return outboundProxy.MatchString(strings.ToUpper(name)) })

	var guards []string
	for _, name := range names {
		v := unknown[name]
		where := strings.TrimPrefix(v.place+": ", ": ")
		upper := strings.ToUpper(name)
		isOutbound := hasOutboundProxy && (outboundProxy.MatchString(upper) || outboundLogin.MatchString(upper))

		switch {
		case isGuardOfEdge(v, unknown):
			guards = append(guards, where+name+" "+guardsOfEdge()[name])
		case unreadVariables()[name] != "":
			c.warn("%s%s of SRS's proxy has no effect: %s", where, name, unreadVariables()[name])
		case isOutbound || quantity.MatchString(upper):
			c.warn("%sunknown variable %s%s", where, shownKey(name), suggestVariable(name))
		default:
			guards = append(guards, fmt.Sprintf("%sunknown variable %s%s may be a guard", where, shownKey(name), suggestVariable(name)))
		}
	}

	if len(guards) == 0 {
		return nil
	}

	return errors.New(strings.Join(guards, "; ") + ". A peer ignores no guard: remove the variable, or give it an empty value in the peer's environment")
}

// unknownVariables returns the variables PROXY_NAME that have a value, and are neither a setting nor from Kubernetes.
func (src Source) unknownVariables(dotenv map[string]given) map[string]given {
	all := make(map[string]given)
	maps.Copy(all, dotenv)

	names := slices.Collect(maps.Keys(unreadVariables()))
	for _, variable := range src.Environ {
		name, _, _ := strings.Cut(variable, "=")
		names = append(names, name)
	}
	for _, name := range names {
		if value, isSet := src.Env(name); isSet {
			all[name] = given{name: name, text: value}
		}
	}

	for _, s := range Settings[Config]() {
		delete(all, s.Env)
	}
	maps.DeleteFunc(all, func(name string, v given) bool {
		return !isProxyVariable(name) || v.text == "" || IsOfKubernetes(name, v.text)
	})

	return all
}

// IsOfKubernetes reports whether a variable is one of those that Kubernetes sets for each Service in a pod's namespace.
func IsOfKubernetes(name, value string) bool {
	return serviceLink.MatchString(name) || isServiceLink(name, value)
}

func isProxyVariable(name string) bool {
	return strings.HasPrefix(strings.ToUpper(name), variablePrefix)
}

// suggestVariable is suggest for the variables of the settings. It also knows their flags.
func suggestVariable(name string) string {
	var known []string
	for _, s := range Settings[Config]() {
		if s.Env == "" {
			continue
		}
		if strings.EqualFold(name, variablePrefix+strings.ReplaceAll(s.Flag, "-", "_")) {
			return fmt.Sprintf(" (did you mean %q?)", s.Env)
		}

		known = append(known, s.Env)
	}

	return suggest(name, known)
}
