//go:build full

package e2e

import "srsx/test/kit/realorigin"

const (
	inForeground  = "daemon off; srs_log_tank console;\n"
	longPlaylists = "hlsSegmentCount: 120\n" // a slow player never catches up with the default of 7

	allOutputs = `
		http_remux { enabled on; mount [vhost]/[app]/[stream].flv; }
		hls { enabled on; hls_path www; hls_fragment 1; }
		rtc { enabled on; }
		srt { enabled on; srt_to_rtmp on; }`
)

var serverKinds = []serverKind{
	{
		name: "every protocol", product: realorigin.SRS, since: "6.0",
		files: map[string]string{"www/players/watch.html": "a page", "www/intro.mp4": "a film", "main": inForeground + `
listen 1935 1936;
http_server {
    enabled on;
    dir www;
    https { enabled on; key both.pem; cert both.pem; }
}
http_api {
    enabled on;
    auth { enabled on; username admin; password "s3#cret"; }
    https { enabled on; key both.pem; cert both.pem; }
}
rtc_server { enabled on; tcp { enabled on; } }
srt_server { enabled on; }
vhost __defaultVhost__ {` + allOutputs + `}`},
		encoder: "rtmp://SERVER/live/cam",
		clients: []string{
			"outside play rtmp://SERVER:1936/live/cam", "outside play https://SERVER:8088/live/cam.flv", "outside play http://SERVER:8080/live/cam.m3u8",
			"outside whep https://SERVER:1990/rtc/v1/whep/?app=live&stream=talk",
			"outside publish srt://SERVER:10080?streamid=#!::r=live/NEW,m=publish srt://SERVER:10080?streamid=#!::r=live/NEW,m=request",
			"outside get http://SERVER:8080/players/watch.html", "outside get https://SERVER:8088/intro.mp4",
			"outside get http://SERVER:1985/api/v1/streams/ -u admin:s3#cret", "outside !get http://SERVER:1985/api/v1/streams/",
		},
		direct: []string{"outside !get http://SERVER:21985/api/v1/versions", "outside !get http://SERVER:8080/api/v1/clients/"},
	},
	{
		name: "rules, vhosts and one port", product: realorigin.SRS, since: "6.0",
		files: map[string]string{
			"studio.conf": "security { enabled on; allow publish INSIDE/32; allow play INSIDE; }",
			"main": inForeground + `
listen 1935;
http_server { enabled on; dir www; }
http_api { enabled on; listen 8080; }
rtc_server { enabled on; }
srt_server { enabled on; }
vhost __defaultVhost__ {` + allOutputs + `
    include studio.conf;
}
vhost open.example { }
vhost pages.example { refer { enabled on; all friend.example; } }`,
		},
		encoder: "rtmp://SERVER/live/cam",
		clients: []string{
			"inside play http://SERVER:8080/live/cam.m3u8", "inside play http://SERVER:8080/live/cam.flv",
			"inside whep http://SERVER:8080/rtc/v1/whep/?app=live&stream=talk",
			"inside publish srt://SERVER:10080?streamid=#!::r=live/NEW,m=publish rtmp://SERVER/live/NEW",
			"outside publish rtmp://SERVER/live/NEW?vhost=open.example rtmp://SERVER/live/NEW?vhost=open.example",
			"outside !play rtmp://SERVER/live/cam", "outside !play http://SERVER:8080/live/cam.flv", "outside !play http://SERVER:8080/live/cam.m3u8",
			"outside !whep http://SERVER:8080/rtc/v1/whep/?app=live&stream=talk",
			"outside !publish rtmp://SERVER/live/a", "outside !publish rtmp://SERVER/open.example/b",
			"outside !publish rtmp://SERVER/live/d?vhost=pages.example",
			"outside !publish srt://SERVER:10080?streamid=#!::r=live/e,m=publish",
		},
		direct: []string{
			"outside !publish srt://SERVER:30080?streamid=#!::r=live/f,m=publish", "outside !play rtmp://SERVER:21935/live/cam",
			"outside !play http://SERVER:28080/live/cam.flv",
		},
	},
	{
		name: "hooks", product: realorigin.SRS, since: "6.0",
		files: map[string]string{"main": inForeground + `
listen 1935;
http_server { enabled on; dir www; }
srt_server { enabled on; }
vhost __defaultVhost__ {` + allOutputs + `
    http_hooks {
        enabled on;
        on_publish http://INSIDE:8085/by-address;
        on_play http://INSIDE:8085/by-address;
    }
}`},
		encoder: "rtmp://SERVER/live/cam",
		clients: []string{
			"inside play rtmp://SERVER/live/cam", "outside play http://SERVER:8080/live/cam.m3u8?pass=yes",
			"outside publish rtmp://SERVER/live/NEW?pass=yes http://SERVER:8080/live/NEW.flv",
			"outside !play rtmp://SERVER/live/cam", "outside !play http://SERVER:8080/live/cam.flv", "outside !publish rtmp://SERVER/live/a",
			"outside !publish srt://SERVER:10080?streamid=#!::r=live/b,m=publish",
		},
		direct: []string{"outside !publish srt://SERVER:30080?streamid=#!::r=live/c,m=publish"},
	},
	{
		name: "ingest, transcode and DVR", product: realorigin.SRS,
		files: map[string]string{"main": inForeground + `
listen 1935;
http_api { enabled on; }
vhost __defaultVhost__ {
    ingest film {
        enabled on; ffmpeg FFMPEG;
        input { type file; url CLIP; }
        engine { enabled off; output rtmp://127.0.0.1:[port]/live/film; }
    }
    transcode live/cam {
        enabled on; ffmpeg FFMPEG;
        engine same { enabled on; vcodec copy; acodec copy; output rtmp://127.0.0.1:[port]/[app]/[stream]_[engine]; }
    }
    dvr { enabled on; dvr_path objs/[stream].[timestamp].flv; }
}`},
		encoder: "rtmp://SERVER:1935/live/cam",
		clients: []string{"outside play rtmp://SERVER/live/cam_same", "outside play rtmp://SERVER/live/film"},
	},
	{
		name: "defaults", product: realorigin.MediaMTX,
		files:   map[string]string{"main": longPlaylists + "paths:\n  all_others:"},
		encoder: "rtmp://SERVER/cam",
		clients: []string{
			"outside play rtmp://SERVER/cam", "outside play http://SERVER:8888/cam/index.m3u8", "outside play srt://SERVER:8890?streamid=read:cam",
			"outside whep http://SERVER:8889/cam/whep", "outside publish srt://SERVER:8890?streamid=publish:NEW rtmp://SERVER/NEW",
			"outside get http://SERVER:8888/cam", "outside get http://SERVER:8888/cam/hls.min.js", "outside get http://SERVER:8889/cam/",
			"outside get http://SERVER:8889/cam/publish", "outside get http://SERVER:8889/cam/reader.js",
			"outside play rtsp://SERVER:8554/cam -rtsp_transport udp",
		},
		direct: []string{"outside !play rtsp://SERVER:28554/cam -rtsp_transport tcp", "outside !get http://SERVER:29997/v3/paths/list"},
	},
	{
		name: "users and certificates", product: realorigin.MediaMTX,
		files: map[string]string{"main": longPlaylists + `
rtmpEncryption: optional
rtmpServerKey: both.pem
rtmpServerCert: both.pem
webrtcAllowOrigins: [https://own.example]
hlsEncryption: yes
hlsServerKey: both.pem
hlsServerCert: both.pem
authInternalUsers:
  - user: studio
    pass: s3cret
    ips: [INSIDE]
    permissions: [{action: publish}]
  - user: any
    ips: [INSIDE, 127.0.0.1]
    permissions: [{action: read}]
  - user: any
    permissions: [{action: read, path: "~^public/"}]
paths:
  all_others:`},
		encoder: "rtmp://SERVER/site/cam?user=studio&pass=s3cret",
		clients: []string{
			"inside play rtmps://SERVER:1936/site/cam", "inside play https://SERVER:8888/site/cam/index.m3u8",
			"inside publish srt://SERVER:8890?streamid=publish:public/NEW:studio:s3cret rtmp://SERVER/public/NEW", "outside get https://SERVER:8888/public/a/",
			"outside !play rtmp://SERVER/site/cam", "outside !play https://SERVER:8888/site/cam/index.m3u8", "inside !get http://SERVER:8888/site/cam/",
			"outside !play srt://SERVER:8890?streamid=read:site/cam", "outside !whep http://SERVER:8889/site/cam/whep",
			"inside ask http://SERVER:8889/site/cam/whep -HOrigin:https://own.example", "inside !ask http://SERVER:8889/site/cam/whep -HOrigin:https://other.example",
			"inside !publish rtmp://SERVER/site/a", "outside !publish rtmp://SERVER/site/b?user=studio&pass=s3cret",
			"inside play rtsp://SERVER:8554/site/cam -rtsp_transport tcp", "outside !play rtsp://SERVER:8554/site/cam -rtsp_transport tcp",
		},
		direct: []string{
			"outside !play srt://SERVER:28890?streamid=read:site/cam", "outside !play rtmp://SERVER:21935/site/cam",
		},
	},
	{
		name: "a hook that moves", product: realorigin.MediaMTX,
		files:   map[string]string{"main": "authMethod: http\nauthHTTPAddress: http://INSIDE:8085/by-login\npaths:\n  all_others:"},
		encoder: "rtmp://SERVER/cam",
		clients: []string{
			"inside play rtmp://SERVER/cam", "inside play http://SERVER:8888/cam/index.m3u8",
			"outside play rtmp://SERVER/cam?user=anna&pass=yes", "outside !play rtmp://SERVER/cam",
			"outside play rtsp://anna:yes@SERVER:8554/cam -rtsp_transport tcp", "outside !play rtsp://anna:no@SERVER:8554/cam -rtsp_transport tcp",
			"outside play srt://SERVER:8890?streamid=read:cam:anna:yes", "outside !play srt://SERVER:8890?streamid=read:cam:anna:no",
			"outside play http://anna:yes@SERVER:8888/cam/index.m3u8", "outside !get http://SERVER:8888/cam/index.m3u8",
			"outside whep http://SERVER:8889/cam/whep --anyauth -u anna:yes", "outside !whep http://SERVER:8889/cam/whep",
			"outside !publish rtmp://SERVER/other?user=anna&pass=yes",
		},
	},
	{
		name: "a hook that stays", product: realorigin.MediaMTX, flags: "-keep-hooks",
		files:   map[string]string{"main": "authMethod: http\nauthHTTPAddress: http://INSIDE:8085/\npaths:\n  all_others:"},
		encoder: "rtmp://SERVER/live/cam?pass=yes",
		clients: []string{"outside play rtmp://SERVER/live/cam?pass=yes", "outside !play rtmp://SERVER/live/cam", "outside !publish rtmp://SERVER/live/a"},
	},
}

var originCluster = serverKind{
	files: map[string]string{
		"a.conf": inForeground + `listen 19350; pid objs/a.pid; http_api { enabled on; listen 9090; }
vhost __defaultVhost__ { cluster { origin_cluster on; coworkers SECOND:9091; } }`,
		"b.conf": inForeground + `listen 19351; pid objs/b.pid; http_api { enabled on; listen 9091; }
vhost __defaultVhost__ { cluster { origin_cluster on; coworkers SECOND:9090; } }`,
		"main": inForeground + `listen 1935; http_server { enabled on; }
vhost __defaultVhost__ {
    cluster { mode remote; origin SECOND:19350 SECOND:19351; }
    http_remux { enabled on; }
    security { enabled on; deny publish OUTSIDE; }
}`,
	},
	clients: []string{
		"outside play rtmp://SERVER/live/a", "outside play http://SERVER:8080/live/b.flv",
		"inside publish rtmp://SERVER/live/NEW http://SERVER:8080/live/NEW.flv", "outside !publish rtmp://SERVER/live/c",
	},
}
