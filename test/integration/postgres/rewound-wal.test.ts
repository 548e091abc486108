import { expect, onTestFinished, test } from 'vitest';
import { parseLsn } from '../../../src/domain/lsn.ts';
import { dataDirectory, walFilesIn } from '../../../src/postgres/files/data-directory.ts';
import { recordsBetween } from '../../../src/postgres/wal/wal-scan.ts';
import { walSource } from '../../../src/postgres/wal/wal-source.ts';
import { startCluster } from '../../sandbox/cluster.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { oneStandby } from '../../support/cluster.ts';

const logicalMessage = 21;

test("a promoted standby that was rewound is read on the primary's timeline", async () => {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const cluster = await startCluster(sandbox, { scope: 'test', major: 15, members: oneStandby });
  const [alpha, beta] = [cluster.member('alpha').server, cluster.member('beta').server];
  const write = async (text: string) => {
    await alpha.query(`select pg_logical_emit_message(true, 'test', $1::text)`, [text]);
    const [row] = await alpha.query<{ lsn: string }>('select pg_current_wal_flush_lsn() as lsn');
    return row!.lsn;
  };
  const from = await write('before the promotion');
  await beta.untilReplayed(alpha);
  await beta.promote();
  await beta.rejoin(alpha, 'rewind');
  const until = await write('after the rewind');
  await beta.untilReplayed(alpha);

  const directory = dataDirectory(beta.dataDir);
  expect((await walFilesIn(directory.wal)).at(-1)).toMatch(/^00000002/);
  const wal = await walSource(directory, 2 ** 24);
  const range = { from: parseLsn(from)!, until: parseLsn(until)! };
  const messages: string[] = [];
  for await (const { bytes } of recordsBetween(wal, range, (resource) => resource === logicalMessage))
    messages.push(bytes.toString('latin1'));
  expect(messages).toEqual([expect.stringContaining('after the rewind')]);
});
