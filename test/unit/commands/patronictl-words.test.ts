import { describe, expect, it } from 'vitest';
import { fromPatronictl } from '../../../src/commands/arguments/patronictl-words.ts';

describe('what users of patronictl type', () => {
  it.each([
    ['-c patroni.yml list shop', '--config patroni.yml list shop'],
    ['--config-file=patroni.yml list', '--config=patroni.yml list'],
    ['-d consul://10.0.0.1:8500 list shop', '--consul 10.0.0.1:8500 list shop'],
    ['--debug -c patroni.yml query -c sql -d shop', '--debug --config patroni.yml query -c sql -d shop'],
    ['switchover shop --master node1', 'switchover shop --leader node1'],
    ['list --watch shop', 'list --watch=2 shop'],
    ['list shop -w', 'list shop --watch=2'],
    ['list -w 0.5 shop', 'list -w 0.5 shop'],
    ['-k list shop', '-k list shop'],
    ['--insecure -c patroni.yml list', '--insecure --config patroni.yml list'],
    ['dsn shop -r master', 'dsn shop -r primary'],
    ['dsn shop --role=master', 'dsn shop --role=primary'],
    ['dsn master', 'dsn master'],
    ['list', 'list'],
    ['', ''],
  ])('%s', (typed, read) => {
    expect(fromPatronictl(typed.split(' ')).join(' ')).toBe(read);
  });
});
