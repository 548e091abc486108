import { describe, expect, it } from 'vitest';
import { agentSettings } from '../../../src/agent/ports.ts';
import { type AgentConfig, decodeAgentConfig } from '../../../src/config/agent.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { besidePatroni } from '../../../src/config/patroni-file.ts';
import type { DynamicConfig } from '../../../src/domain/config.ts';

function fileWith(lines: string): AgentConfig {
  const source = `{scope: main, name: a, consul: {host: localhost}, postgresql: {data_dir: /data}, ${lines}}`;
  const read = decodeAgentConfig(source, {});
  if ('problems' in read) throw new Error(read.problems.map(({ what }) => what).join('; '));
  return read.config;
}

describe('an agent beside a Patroni', () => {
  it('has its REST interface on the next port, and a service of its own', () => {
    const config = fileWith('ha: beside');
    expect(config.restapi).toMatchObject({ listen: { port: 8009 }, apiUrl: 'http://127.0.0.1:8009/patroni' });
    expect(agentSettings(config, '1').service).toMatchObject({ id: 'main-slots/a', name: 'main-slots' });
    expect(agentSettings(config, '1').keys.membersPrefix).toBe('service/main/slotkeeper/members/');
  });

  it('keeps the port that its file gives it, unless that is Patroni’s', () => {
    const listening = (port: number) => fileWith(`restapi: {listen: "127.0.0.1:${port}"}`);
    expect(besidePatroni(listening(9000)).restapi.listen.port).toBe(9000);
    expect(besidePatroni(listening(9000), 9000).restapi.connectAddress.port).toBe(9001);
    expect(besidePatroni(besidePatroni(listening(8008)), 8008).restapi.listen.port).toBe(8009);
  });

  it.each([
    ['bootstrap: {}', 9000, null, [9001, 9001]],
    ['bootstrap: {}, ha: beside', 9000, null, [9001, 9001]],
    ['bootstrap: {}, ha: beside', 9000, 9000, [9001, 9001]],
    ['bootstrap: {}, ha: beside', 9000, 8008, [9000, 9000]],
    ['bootstrap: {}', 19000, null, [9001, 19001]],
    ['bootstrap: {}', 19000, 19000, [9001, 19001]],
    ['ha: beside', 9000, null, [9000, 9000]],
  ])('with %s, listen port 9000, connect port %d and Patroni at %s uses %j', (lines, connect, announced, ports) => {
    const file = fileWith(`${lines}, restapi: {listen: "127.0.0.1:9000", connect_address: "db1:${connect}"}`);
    const { restapi } = besidePatroni(file, announced);
    expect([restapi.listen.port, restapi.connectAddress.port]).toEqual(ports);
  });

  it.each([
    ['bootstrap: {}', null, true],
    ['bootstrap: {}', 9000, true],
    ['bootstrap: {}', 8008, false],
    ['tags: {}', 9000, false],
    ['ha: beside', null, false],
  ])("with %s, port 9000 and Patroni at %s inherits Patroni's rules of access: %s", (lines, announced, isInherited) => {
    const file = fileWith(`${lines}, restapi: {listen: "0.0.0.0:9000", connect_address: "db1:9000"}`);
    expect(besidePatroni(file, announced).restapi.isInherited).toBe(isInherited);
  });
});

describe("Patroni's cluster configuration", () => {
  const orders = { type: 'logical', database: 'shop', plugin: 'pgoutput' };
  const decode = (document: object): DynamicConfig => {
    const { config, problems } = decodeDynamicConfig(JSON.stringify(document), 'beside');
    expect(problems).toEqual([]);
    return config!;
  };

  it('says what Patroni does to logical slots', () => {
    expect(decode({}).patroni).toEqual({ dropsCopies: true, copies: [] });
    const ignoring = { ignore_slots: [{ type: 'logical' }], slots: { orders, node1: { type: 'physical' } } };
    expect(decode(ignoring).patroni).toEqual({ dropsCopies: false, copies: ['orders'] });
    expect(decode({ failover_slots: { slots: { orders } } }).patroni).toMatchObject({ copies: [] });
  });

  it('leaves physical slots to Patroni, and follows logical ones that Patroni shall ignore', () => {
    const config = decode({
      ignore_slots: [{ type: 'logical' }, { name: 'mine', plugin: 'wal2json' }],
      slots: { node1: { type: 'physical' } },
      failover_slots: { slots: { orders } },
    });
    expect([...config.slots.keys()]).toEqual(['orders']);
    expect(config.ignoreSlots).toEqual([{ name: 'mine', plugin: 'wal2json' }, { type: 'physical' }]);
  });
});
