"""Runs the SMTP server of Postfix on the loopback, as root: postfix.py PORT

Prints the port, and ends with its input. It unpacks Debian's package into a temporary directory, and has no queue manager,
so it accepts mails but never delivers one. It knows ann@example.com, and rejects the sender spam@shop.example.
"""

import contextlib
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import time

PORT: int = int(sys.argv[1])
PACKAGE: pathlib.Path = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "apus/postfix.deb"


def configure(root: pathlib.Path) -> None:
    for name in ["data", "queue/pid", "queue/public", "queue/private", "queue/incoming"]:
        (root / name).mkdir(parents=True)
        shutil.chown(root / name, "daemon")
    (root / "main.cf").write_text(f"""\
compatibility_level = 3.6
daemon_directory = {root}/usr/lib/postfix/sbin
meta_directory = {root}
data_directory = {root}/data
queue_directory = {root}/queue
import_environment = MAIL_CONFIG LD_LIBRARY_PATH
mail_owner = daemon
setgid_group = mail
inet_protocols = ipv4
inet_interfaces = 127.0.0.1
myhostname = mail.example.com
mydestination = example.com
mynetworks =
alias_maps =
in_flow_delay = 0
local_recipient_maps = inline:{{ann=yes}}
smtpd_peername_lookup = no
smtpd_client_event_limit_exceptions = static:all
smtpd_helo_restrictions = reject_non_fqdn_helo_hostname
smtpd_sender_restrictions = check_sender_access inline:{{{{spam@shop.example = 550 5.1.1 unknown user}}}}
smtpd_relay_restrictions = reject_unauth_destination
""")
    (root / "master.cf").write_text(f"""\
127.0.0.1:{PORT} inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
rewrite unix - - n - - trivial-rewrite
""")
    # Postfix waits for a configuration file that has just been written.
    os.utime(root / "main.cf", (0, 0))


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        subprocess.run(["dpkg-deb", "--extract", PACKAGE, root], check=True)
        configure(root)
        environment = {"MAIL_CONFIG": directory, "LD_LIBRARY_PATH": f"{root}/usr/lib/postfix"}
        # The master ends its whole process group when it is terminated.
        with subprocess.Popen([root / "usr/lib/postfix/sbin/master", "-d", "-e", "600"], env=environment, start_new_session=True) as master:
            try:
                while master.poll() is None:
                    with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", PORT)):
                        print(PORT, flush=True)
                        sys.stdin.read()
                        return
                    time.sleep(0.05)
                sys.exit("Postfix did not start")
            finally:
                master.terminate()


main()
