package host

import (
	"context"
	"errors"
	"log/slog"
	"net"
)

// NotifySystemd implements sd_notify(3). It does nothing without a socket, and logs a failure.
func NotifySystemd(ctx context.Context, socket, state string, log *slog.Logger) {
	if socket == "" {
		return
	}

	conn, err := (&net.Dialer{}).DialContext(ctx, "unixgram", socket)
	if err == nil {
		_, err = conn.Write([]byte(state))
		err = errors.Join(err, conn.Close())
	}

	if err != nil {
		log.WarnContext(ctx, "systemd not notified", "err", err, "next", "check Type=notify in the unit, and NOTIFY_SOCKET")
	}
}
