/** Options of patronictl that have another name here. */
const otherNames: ReadonlyMap<string, string> = new Map([
  ['--config-file', '--config'],
  ['--dcs-url', '--consul'],
  ['--dcs', '--consul'],
  ['--master', '--leader'],
  ['--primary', '--leader'],
]);

/** Letters that patronictl takes before the command. Behind it they mean something else: `query -d` names a database. */
const lettersBefore: ReadonlyMap<string, string> = new Map([
  ['-c', '--config'],
  ['-d', '--consul'],
]);

/** What may stand before the command without a value. */
const flags: ReadonlySet<string> = new Set(['--debug', '--help', '-h', '--version', '--insecure', '-k']);

/** A command line as users of patronictl type it, in the words that are declared here. */
export function fromPatronictl(words: readonly string[]): readonly string[] {
  const command = commandAt(words);
  return words.map((word, at) => {
    if (at < command) return lettersBefore.get(word) ?? renamed(word).replace(/^consul:\/\//, '');
    // The next word may be the cluster's name. Without seconds, `--watch` looks every two.
    if ((word === '--watch' || word === '-w') && !/^[0-9.]+$/.test(words[at + 1] ?? '')) return '--watch=2';
    if (word === 'master' && ['-r', '--role'].includes(words[at - 1] ?? '')) return 'primary';
    return renamed(word);
  });
}

/** Where the command's name is; options may stand before it. */
function commandAt(words: readonly string[]): number {
  let at = 0;
  for (let word = words[0]; word?.startsWith('-') === true; word = words[at]) {
    at += flags.has(word) || word.includes('=') ? 1 : 2;
  }
  return at;
}

function renamed(word: string): string {
  if (/^(?:-r=?|--role=)master$/.test(word)) return '--role=primary';
  const [name = ''] = word.split('=', 1);
  return (otherNames.get(name) ?? name) + word.slice(name.length);
}
