"""What a user would copy to a host: the current packages and image, and the packages of the latest release."""

import pathlib
import re
import shutil
import subprocess
import tempfile

from tests.guest.disk import run
from tests.lib import cluster

PROGRAMS = {"member": "gatehouse-member", "proxy": "gatehouse-proxy", "tools": "gatehousectl"}
RELEASED = "released"  # the directory of the latest release's packages


def pack_release(output: pathlib.Path) -> None:
    assemble(previous_release("source"), previous_release("programs"), output / RELEASED)


def pack(tree: pathlib.Path, output: pathlib.Path) -> None:
    run("cpack", "-G", "DEB", "-B", output, cwd=tree)
    shutil.rmtree(output / "_CPack_Packages")


def pack_image(static_programs: pathlib.Path, output: pathlib.Path) -> None:
    run(cluster.ROOT / "packaging/archive", "--programs", static_programs, "--output", output / "build/dist")
    run(cluster.ROOT / "packaging/image", *output.glob("build/dist/*.tar.gz"))


def dependencies(directory: pathlib.Path) -> set[str]:
    return {item.split()[0] for package in directory.rglob("*.deb") for item in run("dpkg-deb", "-f", package, "Depends").split(",")}


def previous_release(what: str) -> pathlib.Path:
    done = subprocess.run([cluster.ROOT / "tests/compatibility/previous_release", what],
                          stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode == cluster.SKIPPED:
        raise cluster.NotHere("the previous release needs a full Git clone")
    done.check_returncode()
    return pathlib.Path(done.stdout.strip())


def assemble(source: pathlib.Path, programs: pathlib.Path, output: pathlib.Path) -> None:
    """Packs a source tree's units, settings and maintainer scripts with these programs. Its cpack would compile them again."""
    output.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as name:
        work = pathlib.Path(name)
        source = shutil.copytree(source, work / "source", ignore=shutil.ignore_patterns("build", ".git"))
        (source / "build").mkdir()
        (source / "build/deps").symlink_to(cluster.ROOT / "build/deps")
        run("cmake", "-S", source, "-B", work / "build", "-G", "Ninja", "-DGATEHOUSE_TESTS=OFF")
        version = re.findall(r'CPACK_PACKAGE_VERSION "(.*)"', (work / "build/CPackConfig.cmake").read_text(encoding="utf-8"))[0]
        run("install", "-D", "/dev/null", work / "debian/control")  # for dpkg-shlibdeps
        for component, program in PROGRAMS.items():
            root = work / component
            run("env", f"DESTDIR={root}", "cmake", "-DCMAKE_INSTALL_PREFIX=/usr", f"-DCOMPONENT={component}",
                "-DCMAKE_INSTALL_LOCAL_ONLY=ON", "-P", work / "build/packaging/cmake_install.cmake")
            run("install", "-D", "--strip", programs / program, root / "usr/bin" / program)
            shutil.copytree(work / "build/packaging/debian" / component, root / "DEBIAN")
            run("chmod", "-R", "755", root / "DEBIAN")
            depends = ["adduser", *re.findall(r"shlibs:Depends=(.*)", run("dpkg-shlibdeps", "-O", programs / program, cwd=work))]
            (root / "DEBIAN/control").write_text(
                f"Package: gatehouse-{component}\nVersion: {version}\nArchitecture: amd64\nDepends: {', '.join(depends)}\n"
                "Maintainer: none\nDescription: assembled for a test\n", encoding="utf-8")
            run("dpkg-deb", "-Znone", "--build", root, output)
