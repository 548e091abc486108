import rxjsX from 'eslint-plugin-rxjs-x';
import tseslint from 'typescript-eslint';

export default tseslint.config(
  { ignores: ['dist/', 'node_modules/', 'coverage/', 'compose/', 'packages/'] },
  tseslint.configs.strictTypeChecked,
  {
    // `eslint-suppressions.json` counts the uses that are older than these rules.
    rules: {
      'no-restricted-syntax': [
        'error',
        {
          selector: 'VariableDeclarator[id.type="ArrayPattern"][init.type="ArrayExpression"]',
          message: 'Declare each name on its own line: `const a = x;` and `const b = y;`, not `const [a, b] = [x, y]`.',
        },
        {
          selector: 'SpreadElement[argument.type="ObjectExpression"]',
          message: 'Write the fields out in the enclosing object: `a, b`, not `...{ a, b }`.',
        },
      ],
    },
  },
  {
    files: ['**/*.ts'],
    extends: [rxjsX.configs.strict],
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    rules: {
      '@typescript-eslint/restrict-template-expressions': ['error', { allowNumber: true, allowBoolean: true }],
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      '@typescript-eslint/consistent-type-definitions': ['error', 'interface'],
      '@typescript-eslint/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
      // An annotation that repeats an inferred type still tells the reader.
      '@typescript-eslint/no-unnecessary-type-annotations': 'off',
      'rxjs-x/finnish': [
        'error',
        { functions: false, methods: false, parameters: true, properties: true, variables: true },
      ],
      'rxjs-x/no-sharereplay': 'off',
      eqeqeq: ['error', 'always', { null: 'ignore' }],
    },
  },
  {
    // A parameter's type declares all the fields of a reason, including those that its text does not use.
    files: ['src/domain/reason-words/**'],
    rules: { '@typescript-eslint/no-unused-destructure-type-properties': 'off' },
  },
  {
    files: ['test/**'],
    rules: { '@typescript-eslint/no-non-null-assertion': 'off', 'rxjs-x/finnish': 'off' },
  },
  { files: ['**/*.js'], extends: [tseslint.configs.disableTypeChecked] },
);
