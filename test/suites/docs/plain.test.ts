import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, test } from 'vitest';
import { Sandbox } from '../../sandbox/processes.ts';
import { builtDeb } from '../../support/hosts/deb.ts';
import { bootHosts, debianRoot, type Host } from '../../support/hosts/hosts.ts';
import { played } from '../../support/docs/not-run.ts';
import { play } from '../../support/docs/play.ts';
import { startConsulOn, startReplication } from '../../support/hosts/replication.ts';

/** Two hosts with PostgreSQL 15, the second one a standby, as somebody has them who reads the README. */
describe('the documents, on hosts with plain replication', () => {
  let sandbox: Sandbox;
  let hosts: readonly Host[] = [];

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    hosts = await bootHosts(sandbox, await debianRoot('postgresql', 'polkitd'), 'node1', 'node2');
    const [node1, node2] = hosts;
    if (node1 === undefined || node2 === undefined) throw new Error('there are two hosts');
    await startConsulOn(hosts);
    await startReplication([node1, node2]);
    for (const host of hosts)
      await host.set(`mkdir packages && cat > packages/${basename(builtDeb)}`, await readFile(builtDeb));
  });
  afterAll(() => sandbox.close());

  // A page may have paused the cluster.
  afterEach(() => hosts[0]?.type('slotkeeper resume'));

  test.each(played)('every command of %s does what the page says', (page) => play(page, hosts));
});
