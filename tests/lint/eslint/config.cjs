const globals = require("globals");

module.exports = [
  require("@eslint/js").configs.recommended,
  {rules: {"eqeqeq": "error", "no-var": "error", "prefer-const": "error", "no-implied-eval": "error"}},
  {files: ["etcd/ui/**"], languageOptions: {globals: globals.browser}},
  {ignores: ["etcd/ui/**"], languageOptions: {globals: globals.node}},
];
