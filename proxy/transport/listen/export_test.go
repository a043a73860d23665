package listen

type ProxiedConn = proxiedConn
