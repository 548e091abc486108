import { stringify, type ScalarTag } from 'yaml';

/** YAML 1.1 reads `1e-7` as a string. */
const exponent: ScalarTag = {
  tag: 'tag:yaml.org,2002:float',
  default: true,
  test: /^-?\d\.0e[+-]\d+$/,
  identify: (value) => typeof value === 'number' && /^-?\de/.test(String(value)),
  resolve: Number,
  stringify: ({ value }) => String(value).replace('e', '.0e'),
};

/** Unquoted, these are operators, dates, line breaks or errors for Patroni's parser. */
const special = /^(?:=|<<)$|^\d{4}-\d\d?-\d\d?(?:$|[Tt ])|[\p{Cc}\u2028\u2029\ufeff\ufffe\uffff]/u;

const escaped: ScalarTag = {
  tag: 'tag:yaml.org,2002:str',
  default: true,
  test: special,
  identify: (value) => typeof value === 'string' && special.test(value),
  resolve: String,
  stringify: ({ value }) =>
    JSON.stringify(value).replaceAll(
      /[\p{Cc}\u2028\u2029\ufeff\ufffe\uffff]/gu,
      (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
    ),
};

/** YAML that parsers of the versions 1.1 and 1.2 read back as the same value. */
export function yamlText(value: unknown): string {
  return stringify(value, {
    lineWidth: 0,
    aliasDuplicateObjects: false,
    compat: 'yaml-1.1',
    customTags: (tags) => [exponent, escaped, ...tags],
  }).replace(/\n$/, '');
}
