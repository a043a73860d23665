package config

// sessionTTLVariable tells SRS's proxy how long a WebRTC client may be silent. Here that time is fixed.
const sessionTTLVariable = "PROXY_RTC_SESSION_TTL"

const sessionTTLWarning = sessionTTLVariable + " of SRS's proxy has no effect: a WebRTC session ends after 30 s of silence; remove the variable"

// warnOfSessionTTL warns if the environment of the process sets that variable.
func (c *Config) warnOfSessionTTL(env Env) {
	value, _ := env(sessionTTLVariable)
	if value != "" {
		c.warn("%s", sessionTTLWarning)
	}
}
