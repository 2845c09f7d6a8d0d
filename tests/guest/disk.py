"""The guests' root disk: this machine's Debian release with its kernel, systemd, sshd and Docker. It is cached in build/guest."""

import fcntl
import hashlib
import pathlib
import shutil

from tests.lib import cluster
from tests.packages import chroot
from tests.packages.chroot import run

CACHE: pathlib.Path = cluster.ROOT / "build/guest"
INSTALLED = ("linux-image-cloud-amd64", "initramfs-tools", "systemd-sysv", "dbus", "openssh-server", "sudo", "iproute2", "procps",
             "curl", "ca-certificates", "apparmor", "docker.io", "docker-compose", "busybox-static", "nginx", "haproxy", "polkitd")
AVAILABLE = ("etcd-server", "etcd-client", "prometheus", "systemd-resolved")  # in a repository on the disk, for `apt install`
FILES = {
    "etc/initramfs-tools/conf.d/guest": "MODULES=list\nBUSYBOX=n\nRESUME=none\n",
    "usr/share/initramfs-tools/modules.d/guest": "virtio_pci\nvirtio_blk\nvirtio_net\next4\n",
    "etc/dpkg/dpkg.cfg.d/guest": "force-unsafe-io\n",
    "usr/sbin/policy-rc.d": "#!/bin/sh\nexit 101\n",
    "etc/apt/apt.conf.d/guest": 'APT::Get::Assume-Yes "true";\nDpkg::Use-Pty "false";\n',
    "etc/ssh/sshd_config.d/guest.conf": "UsePAM no\nKexAlgorithms curve25519-sha256\n",
    "root/.ssh/config": "StrictHostKeyChecking accept-new\n",
    "etc/hosts": "127.0.0.1 localhost\n" + "".join(f"10.0.0.{n} host{n}\n" for n in (1, 2, 3)),
    "etc/systemd/network/control.network": "[Match]\nName=eth0\n[Network]\nAddress=10.0.2.15/24\nLinkLocalAddressing=no\n",
    **{f"etc/systemd/network/host{n}.network":
       f"[Match]\nName=eth1\nHost=host{n}\n[Network]\nAddress=10.0.0.{n}/24\nLinkLocalAddressing=no\n" for n in (1, 2, 3)},
}


def prepare(libraries: set[str]) -> pathlib.Path:
    """Returns a directory with root.img, the same files in root/, vmlinuz, initrd.img and root's SSH key.

    The packages in `libraries` are installed beforehand, because dpkg is slow under emulation.
    """
    recipe = repr((chroot.this_release(), INSTALLED, AVAILABLE, FILES))
    wanted = {hashlib.sha256(recipe.encode()).hexdigest(), *libraries}
    directory = CACHE / "disk"
    contents = directory / "contents"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / "lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not contents.exists() or not wanted <= set(contents.read_text(encoding="utf-8").split()):
            print(f"building {directory}", flush=True)
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            contents.write_text("\n".join(sorted(wanted | build(directory, libraries))), encoding="utf-8")
    return directory


def build(directory: pathlib.Path, libraries: set[str]) -> set[str]:
    """Returns the names of the installed packages."""
    root = directory / "root"
    debian = chroot.fresh(chroot.this_release(), root)
    for name, text in FILES.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, encoding="utf-8")
    (root / "usr/sbin/policy-rc.d").chmod(0o755)
    run("unshare", "--mount", "chroot", root, "bash", "-ec", f"""
        mount -t proc proc /proc
        apt-get -qq update
        apt-get -qq install --no-install-recommends {" ".join([*INSTALLED, *libraries])}
        apt-get clean
        apt-get -qq install --no-install-recommends --download-only {" ".join(AVAILABLE)}
        mkdir /srv/apt
        mv /var/cache/apt/archives/*.deb /srv/apt
        echo 'deb [trusted=yes] file:/srv/apt ./' >/etc/apt/sources.list
        systemctl enable systemd-networkd
        systemctl disable docker.service containerd.service nginx haproxy apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service
        ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
        cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
        rm -f /usr/sbin/policy-rc.d /etc/dpkg/dpkg.cfg.d/guest /etc/hostname /etc/resolv.conf /var/lib/dbus/machine-id
        : >/etc/machine-id
    """, env=chroot.ENVIRONMENT)
    run("sh", "-c", "dpkg-scanpackages . >Packages", cwd=root / "srv/apt")
    debian.run("apt-get", "-qq", "update")
    installed = set(debian.run("dpkg-query", "-W", "-f=${Package} ").split())
    for name in ("vmlinuz", "initrd.img"):
        shutil.copy(next(root.glob(f"boot/{name}-*")), directory / name)
    shutil.copy(root / "root/.ssh/id_ed25519", directory / "key")
    run("mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", root, directory / "root.img", "16G")
    return installed
