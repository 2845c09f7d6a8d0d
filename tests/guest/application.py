"""The application of docs/hosts.md: web.service, which answers with its host's address and its release."""

from tests.guest.machine import Guest

UNIT = """[Unit]
Wants=network-online.target
After=network-online.target

[Service]
ExecStart=/bin/sh /opt/web
User=www-data
RuntimeDirectory=web
WorkingDirectory=/run/web

[Install]
WantedBy=multi-user.target
"""


def copy_release(host: Guest, version: int, warm_up: str) -> None:
    """Takes effect at the next start. The port opens after `sleep WARM_UP`."""
    host.write("/opt/web", f"sleep {warm_up}; echo $(hostname -I) {version} | tee healthz >index.html; exec busybox httpd -f -p 8080\n")


def install(host: Guest, warm_up: str) -> None:
    copy_release(host, 1, warm_up)
    host.write("/etc/systemd/system/web.service", UNIT)
    host.run("systemctl enable web")
