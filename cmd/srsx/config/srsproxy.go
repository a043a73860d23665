package config

import (
	"regexp"
)

// srsProxyVariable matches the variables that SRS's own proxy reads too.
var srsProxyVariable = regexp.MustCompile(`^PROXY_((RTMP|HTTP|WEBRTC|SRT)_SERVER|(HTTP|SYSTEM)_API.*|STATIC_FILES|LOAD_BALANCER_TYPE|` +
	`(GRACE|FORCE)_QUIT_TIMEOUT|REDIS_.*|DEFAULT_BACKEND_.*)$`)

// SRSProxyVariable returns a variable of SRS's own proxy that the environment or .env sets, or "".
func (src Source) SRSProxyVariable() string {
	dotenv, _ := new(Config).readDotEnv(".env") // the file may be another program's

	for _, s := range Settings[Config]() {
		if srsProxyVariable.MatchString(s.Env) && src.lookup(s, dotenv, nil).name != "" {
			return s.Env
		}
	}

	return ""
}
