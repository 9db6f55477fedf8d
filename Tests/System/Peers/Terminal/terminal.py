"""Runs `apus up` in a terminal, reloads it, and closes the terminal. Usage: terminal.py COMMAND…"""
import os
import pty
import signal
import sys


def read_until(terminal: int, text: bytes) -> None:
    seen: bytes = b""
    while text not in seen:
        seen += os.read(terminal, 4096)


def main() -> None:
    child, terminal = pty.fork()
    if child == 0:
        signal.pthread_sigmask(signal.SIG_SETMASK, [])
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
        os.execv(sys.argv[1], sys.argv[1:])
    try:
        read_until(terminal, b"are ready")
        for _ in range(2):
            os.kill(child, signal.SIGHUP)
            read_until(terminal, b"reloaded")
    finally:
        os.close(terminal)
    status: int = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    assert status == 0, status


main()
