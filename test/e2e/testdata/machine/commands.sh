# What a test's machine has in place of sudo, ssh and systemd.

sudo() { "$@"; }

# scp FILE... HOST:[NAME]. The home folders of all machines are side by side.
scp() {
    local target=${!#}
    cp "${@:1:$#-1}" "../${target/://}"
}

# ssh HOST COMMAND... asks the test to act, which then creates the file HOST.done.
ssh() {
    echo "ssh $*"
    until [ -e "$1.done" ]; do sleep 0.1; done
}

# systemctl runs the commands of the installed unit as its user, but without its sandbox.
systemctl() {
    local pid
    pid=$(main_pid)

    case $* in
    "enable srsx" | "disable srsx") command systemctl --root=/ "$@" ;;
    "start srsx")
        unit_command ExecStart </dev/null >>/run/journal 2>&1 &
        until [ "$(main_pid)" ]; do kill -0 $!; sleep 0.1; done
        ;;
    "stop srsx")
        [ -z "$pid" ] || kill "$pid"
        while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done
        ;;
    "restart srsx")
        systemctl stop srsx
        systemctl start srsx
        ;;
    "reload srsx") MAINPID=$pid unit_command ExecReload ;;
    "kill --kill-who=main --signal=SIGUSR2 srsx")
        kill -USR2 "$pid"
        until grep -q 'handed over' /run/journal; do sleep 0.1; done
        ;;
    *) echo "unknown: systemctl $*" && return 1 ;;
    esac
}

main_pid() { curl -s http://127.0.0.1:12025/api/v1/versions | sed -nE 's/.*"pid": ?"([0-9]+)".*/\1/p'; }

unit_setting() { sed -n "s/^$1=//p" /usr/lib/systemd/system/srsx.service; }

unit_command() {
    local user
    user=$(unit_setting User)
    setsid -w setpriv --reuid "$user" --regid "$user" --clear-groups sh -c "cd /; exec $(unit_setting "$1")"
}
