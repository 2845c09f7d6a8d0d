# Tests of the test runner, the lint script and the dependency check.
gatehouse_script_tests(runner)
