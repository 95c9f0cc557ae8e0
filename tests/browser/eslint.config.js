// Lints all JavaScript of the repository, from its root.

import js from '@eslint/js';
import globals from 'globals';

export default [
  { ignores: ['**/target', '.*/'] },
  js.configs.recommended,
  { rules: { eqeqeq: 'error', 'no-var': 'error', 'prefer-const': 'error' } },
  { files: ['crates/dashboard/page/*.js', 'tests/browser/*.js'], languageOptions: { globals: globals.browser } },
  { files: ['tests/**/*.js'], languageOptions: { globals: globals.node } },
];
