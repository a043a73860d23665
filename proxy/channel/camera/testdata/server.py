"""server.py PIPELINE: serves /stream1 with GStreamer's RTSP server on loopback, and prints the port."""
import sys

import gi

gi.require_version("Gst", "1.0")
gi.require_version("GstRtspServer", "1.0")
from gi.repository import GLib, Gst, GstRtspServer

Gst.init(None)
stream = GstRtspServer.RTSPMediaFactory()
stream.set_launch(sys.argv[1])

server = GstRtspServer.RTSPServer(address="127.0.0.1", service="0")
server.get_mount_points().add_factory("/stream1", stream)
server.attach(None)

print(server.get_bound_port(), flush=True)
GLib.MainLoop().run()
