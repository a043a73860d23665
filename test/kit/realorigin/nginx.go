package realorigin

import (
	"cmp"
	"fmt"
)

// NginxProgram returns the nginx that make deps installs.
func NginxProgram() Program { return Program{Kind: Nginx, Name: "nginx", Path: "/usr/sbin/nginx"} }

// NginxConfig is what a test needs of nginx. All fields are optional, and may have the placeholders of [Start].
type NginxConfig struct {
	RTMP    string // the settings and applications of a server at {rtmp}
	HLS     bool   // serve the files of {html} at {http}
	Blocks  string // further blocks of the top level
	Log     string // file and level; default: stderr warn
	Workers int    // 0: one process, without a master
}

const nginxCommon = `
load_module /usr/lib/nginx/modules/ngx_rtmp_module.so;
load_module /usr/lib/nginx/modules/ngx_stream_module.so;
daemon off; pid {dir}/nginx.pid; worker_rlimit_nofile 20000;
events { worker_connections 10000; }
`

const nginxHLS = `http {
  types { application/vnd.apple.mpegurl m3u8; video/mp2t ts; }
  access_log off; root {html};
  client_body_temp_path {dir}/b; proxy_temp_path {dir}/p; fastcgi_temp_path {dir}/f;
  uwsgi_temp_path {dir}/u; scgi_temp_path {dir}/s;
  server { listen {http}; add_header Cache-Control no-cache; add_header Access-Control-Allow-Origin *; }
}
`

// String returns the configuration for [Start].
func (c NginxConfig) String() string {
	text := nginxCommon + fmt.Sprintf("error_log %s; worker_processes %d;\n", cmp.Or(c.Log, "stderr warn"), max(1, c.Workers))

	if c.Workers == 0 {
		text += "master_process off;\n"
	}
	if c.RTMP != "" {
		text += "rtmp { access_log off; server { listen {rtmp}; " + c.RTMP + " } }\n"
	}
	if c.HLS {
		text += nginxHLS
	}

	return text + c.Blocks
}
