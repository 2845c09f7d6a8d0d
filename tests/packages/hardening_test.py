#!/usr/bin/env python3
"""hardening_test.py PROGRAM...: the unstripped programs have the protections of cmake/Hardening.cmake."""

import re
import subprocess
import sys
import unittest

PROGRAMS = sys.argv[1:]
OPTIONS = {"-fstack-protector-strong", "-fstack-clash-protection", "-ftrivial-auto-var-init=zero", "-fno-strict-aliasing",
           "-fno-strict-overflow", "-fno-delete-null-pointer-checks"}


def readelf(*words):
    return subprocess.run(["readelf", "--wide", *words], capture_output=True, check=True).stdout.decode(errors="replace")


class Hardening(unittest.TestCase):
    def assert_found(self, pattern, text, program):
        self.assertTrue(re.search(pattern, text), f"{program} lacks {pattern}")

    def test_layout(self):
        self.assertTrue(PROGRAMS)
        for program in PROGRAMS:
            headers = readelf("--program-headers", "--dynamic", program)
            for pattern in (r"FLAGS_1.* PIE", r"FLAGS_1.* NOW", "GNU_RELRO", r"GNU_STACK.* RW +0"):
                self.assert_found(pattern, headers, program)
            self.assertNotRegex(headers, r" RWE |TEXTREL", program)

    def test_every_source_was_compiled_with_the_options(self):
        for program in PROGRAMS:
            # The system's libraries do not record their options there. After link-time optimization, only the debugging
            # information has those of the sources, and the system's libraries are compiled without -g1.
            producers = [line.split() for line in (re.findall(r"GNU C.*", readelf("--string-dump=.GCC.command.line", program)) +
                                                   re.findall(r"GNU C.* -g1 .*", readelf("--string-dump=.debug_str", program)))]
            self.assertTrue(producers, program)
            for words in producers:
                self.assertEqual(OPTIONS - set(words), set(), program)
                self.assertTrue({"-fcf-protection=full", "-mbranch-protection=standard"} & set(words), program)

    def test_library_checks(self):
        for program in PROGRAMS:
            self.assert_found(r"__n < this->size\(\)", readelf("--string-dump=.rodata", program), program)
            # In a dynamic program, only our own code can refer to these.
            symbols = readelf("--syms", program)
            for pattern in ("__stack_chk_fail", r"__\w*printf_chk"):
                self.assert_found(pattern, symbols, program)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
