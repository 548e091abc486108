import { spawnSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import type { KeyVerdict } from '../../src/domain/config-status.ts';
import { notRead } from '../../src/domain/slot-key.ts';
import { type SandboxCluster, slotkeeperScript } from '../sandbox/cluster.ts';
import {
  slotsOn,
  timeoutMs,
  untilLeads,
  untilLogged,
  untilNoProblem,
  untilProblem,
  untilReady,
  untilSlots,
} from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';

const { major } = (await completePostgres()).at(-1)!;
const logical = '{"database":"postgres","plugin":"test_decoding"}';
const orders = 'config/slots/orders';

async function kv(cluster: SandboxCluster, method: 'PUT' | 'DELETE', path: string, body?: string): Promise<void> {
  const { host, port } = cluster.consul.address;
  const answer = await fetch(`http://${host}:${port}/v1/kv/${cluster.keys.prefix}${path}`, {
    method,
    body: body ?? null,
  });
  expect(await answer.json()).toBe(true);
}

/** Writes a key, and waits for the verdict on that version as a script would. */
async function put(cluster: SandboxCluster, path: string, value: string): Promise<KeyVerdict> {
  await kv(cluster, 'PUT', path, value);
  return verdictOn(cluster, path);
}

function verdictOn(cluster: SandboxCluster, path: string): Promise<KeyVerdict> {
  return eventually(
    async () => {
      const { config, slotKeys, configStatus } = await cluster.read();
      const [key, verdict] =
        path === 'config'
          ? [config, configStatus?.value?.document]
          : [slotKeys.get(path), configStatus?.value?.slotKeys.get(path)];
      return verdict?.modifyIndex === (key?.modifyIndex ?? 0) ? verdict : undefined;
    },
    { what: `the verdict on ${path}`, timeoutMs },
  );
}

describe(`consul kv as the only interface, PostgreSQL ${major}`, { timeout: 2 * timeoutMs }, () => {
  const cluster = useCluster({ major, members: oneStandby });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');

  test('a slot key declares a slot without a key config, and an invalid one is answered', async () => {
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    expect(await verdictOn(cluster(), 'config')).toMatchObject({ state: 'never_written' });
    await put(cluster(), 'config/slots/beta', '{"type":"physical"}');
    await put(cluster(), orders, `\uFEFF${logical}`);
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await alpha().server.query('create table t as select generate_series(1, 100) i');
    await untilLogged([alpha()], /Configuration changes: .*config\/slots\/orders set to/);
    expect(await put(cluster(), orders, '{"database" 1}')).toMatchObject({
      state: 'rejected',
      issues: [{ line: 1, column: 13, message: expect.stringMatching(/^not JSON/) as string }],
    });
    await untilProblem(alpha(), 'slot_key_invalid', /config\/slots\/orders/);
    expect(await put(cluster(), orders, logical)).toMatchObject({ state: 'accepted' });
  });

  test('a slot whose key is deleted while it is being created is retired, and no lost configuration is reported', async () => {
    const late = 'config/slots/late';
    const published = async () => (await cluster().read()).status?.value?.extras;
    const waiting = { timeout: timeoutMs };
    await alpha().server.withClient(async (session) => {
      // The creation waits for this transaction.
      await session.query('begin; select txid_current()');
      await put(cluster(), late, logical);
      await expect.poll(async () => (await slotsOn(alpha().server)).has('late'), waiting).toBe(true);
      await kv(cluster(), 'DELETE', late);
      await expect.poll(async () => (await published())?.declared, waiting).not.toContain('late');
      await session.query('commit');
    });
    await untilProblem(alpha(), 'slot_retiring', /late/);
    await untilNoProblem(alpha(), 'config_deleted');
    await alpha().server.query(`select pg_drop_replication_slot('late')`);
    await untilNoProblem(alpha(), 'slot_retiring');
  });

  test.each(['slots/audit', 'config.json'])('the key %s is answered although nothing reads it', async (path) => {
    const answer = async () => (await cluster().read()).configStatus?.value?.slotKeys.get(path);
    await kv(cluster(), 'PUT', path, logical);
    await expect.poll(answer, { timeout: timeoutMs }).toMatchObject({ state: 'rejected', issues: [notRead] });
    await kv(cluster(), 'DELETE', path);
    await expect.poll(answer, { timeout: timeoutMs }).toBeUndefined();
  });

  test("misplaced slots and PostgreSQL's own slot make a document partial, and a stray key is no problem", async () => {
    const stateOf = async (document: string) => (await put(cluster(), 'config', document)).state;
    expect(await stateOf(`{"postgresql":{"slots":{"audit":${logical}}}}`)).toBe('partial');
    expect(await stateOf('{"slots":{"pg_conflict_detection":{"type":"physical"}}}')).toBe('partial');
    await untilProblem(alpha(), 'config_invalid', /pg_conflict_detection/);
    expect(await put(cluster(), 'config', '{"owner":"payments"}')).toMatchObject({
      state: 'accepted',
      issues: [{ severity: 'warning', path: 'owner' }],
    });
    await untilNoProblem(alpha(), 'config_invalid');
    expect(await stateOf('{}')).toBe('accepted');
  });

  test('commands show the slot, and keep it out of the document', async () => {
    expect(await slotkeeper(beta(), 'show-config')).toContain('# service/test/config/slots/orders (accepted)');
    await expect(slotkeeper(beta(), 'edit-config', '--force', '--set', 'slots.orders=null')).rejects.toThrow(
      'consul kv delete service/test/config/slots/orders',
    );
    expect(await (await fetch(`${beta().agent.restUrl}/config`)).json()).toEqual({});
    await slotkeeper(beta(), 'edit-config', '--force', '--set', 'loop_wait=2');
    expect((await cluster().read()).configText).toBe('{"loop_wait":2}');
    expect(await verdictOn(cluster(), 'config')).toMatchObject({ state: 'accepted' });
  });

  test('after a recursive delete the slot keys return, and a restarted agent knows that config was deleted', async () => {
    await kv(cluster(), 'DELETE', '?recurse');
    expect(await verdictOn(cluster(), orders)).toMatchObject({ state: 'accepted' });
    expect(await verdictOn(cluster(), 'config')).toMatchObject({ state: 'deleted' });
    await beta().agent.stop();
    await beta().agent.start();
    await untilProblem(beta(), 'config_deleted', /values are unknown/);
    await expect(slotkeeper(beta(), 'edit-config', '--force', '--set', 'ttl=40')).rejects.toThrow('--replace FILE');
    // Only alpha remembers the values. The exit status stays 1, because the key is missing.
    const args = [slotkeeperScript(), 'show-config', '-c', beta().agent.configFile];
    const shown = spawnSync(process.execPath, args, { encoding: 'utf8' });
    expect(shown).toMatchObject({ status: 1, stderr: expect.stringContaining('alpha remembers') as string });
    const file = `${beta().agent.configFile}.remembered`;
    await writeFile(file, shown.stdout);
    await slotkeeper(beta(), 'edit-config', '--force', '--replace', file);
    expect((await cluster().read()).configText).toBe('{"loop_wait":2}');
    expect(await verdictOn(cluster(), 'config')).toMatchObject({ state: 'accepted' });
    await untilNoProblem(beta(), 'config_deleted');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
  });

  test('a deleted slot key has a grace period that survives a failover, and edits are answered without a primary', async () => {
    await kv(cluster(), 'DELETE', orders);
    const { sinceWallMs } = await eventually(
      async () => (await cluster().read()).status?.value?.extras?.retiring?.get('orders'),
      { what: 'the grace period', timeoutMs },
    );
    await beta().server.untilReplayed(alpha().server);
    await alpha().agent.stop();
    await alpha().server.kill();
    expect(await put(cluster(), 'config/slot/orders', logical)).toMatchObject({ state: 'rejected' });
    await kv(cluster(), 'DELETE', 'config/slot/orders');
    await beta().server.promote();
    await untilLeads(cluster(), 'beta');
    await untilProblem(
      beta(),
      'slot_retiring',
      new RegExp(new Date(sinceWallMs + 3_600_000).toISOString().slice(0, 19)),
    );
    expect((await slotsOn(beta().server)).has('orders')).toBe(true);
    await slotkeeper(beta(), 'edit-config', '--force', '--set', 'slots.orders=null');
    await untilSlots(beta().server, { lacks: ['orders'] });
  });
});

describe(`ha: manage on running servers without a key config, PostgreSQL ${major}`, { timeout: 2 * timeoutMs }, () => {
  const cluster = useCluster({ major, members: oneStandby });
  const alpha = () => cluster().member('alpha');

  test('the commands that change the configuration work', async () => {
    for (const { agent } of cluster().members.values()) {
      const file = parseDocument(await readFile(agent.configFile, 'utf8'));
      file.set('ha', 'manage');
      file.setIn(['postgresql', 'authentication', 'replication', 'username'], 'postgres');
      await writeFile(agent.configFile, file.toString());
    }
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    expect(await slotkeeper(alpha(), 'show-config', '--json')).toContain('{}');
    await slotkeeper(alpha(), 'edit-config', '--force', '--set', 'loop_wait=2');
    await slotkeeper(alpha(), 'pause', '--wait');
    const patched = await fetch(`${alpha().agent.restUrl}/config`, { method: 'PATCH', body: '{"pause":null}' });
    expect(await patched.json()).toEqual({ loop_wait: 2 });
    await untilWhole(cluster());
  });

  test('a slot key and the document return from the data directory after Consul has lost both', async () => {
    await put(cluster(), orders, logical);
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    await slotkeeper(alpha(), 'pause', '--wait');
    for (const { server } of cluster().members.values())
      expect(await readFile(`${server.dataDir}/patroni.dynamic.json`, 'utf8')).toContain('"pause"');
    for (const { agent } of cluster().members.values()) await agent.stop();
    await kv(cluster(), 'DELETE', '?recurse');
    await cluster().startAgents();
    expect(await verdictOn(cluster(), orders)).toMatchObject({ state: 'accepted' });
    await eventually(async () => (await cluster().read()).config, { what: 'the restored key', timeoutMs });
    await slotkeeper(alpha(), 'resume', '--wait');
    expect((await cluster().read()).configText).toBe('{"loop_wait":2}');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
  });
});
