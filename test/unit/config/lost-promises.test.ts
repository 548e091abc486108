import { describe, expect, test } from 'vitest';
import { decodeDynamicConfig, type Reader } from '../../../src/config/dynamic.ts';
import type { DecodedConfig } from '../../../src/domain/config.ts';

const decode = (document: object, reader: Reader): DecodedConfig =>
  decodeDynamicConfig(JSON.stringify(document), reader);

const crossSite = { synchronous_mode: true, synchronous_cross_site: 'remote_only' };
const named = { standby_cluster: { host: 'far', application_name: 'west' } };

describe("Patroni's settings that decide which servers have a commit", () => {
  test.each([
    [crossSite, 'a synchronous standby can be at any site'],
    [{ synchronous_mode: 'quorum', synchronous_cross_site: 'BALANCED' }, 'a synchronous standby can be at any site'],
    [named, 'streams under its member name'],
  ])('%j affects the health with ha: manage', (document, consequence) => {
    const { config, problems, isHarmless } = decode(document, 'manage');
    expect(config).not.toBeNull();
    expect(isHarmless).toBe(false);
    expect(problems).toMatchObject([{ code: 'config_unused', severity: 'warning' }]);
    expect(problems[0]?.what).toContain(consequence);
  });

  test.each([crossSite, named])('%j is not called unused beside Patroni', (document) => {
    expect(decode(document, 'beside').problems).toEqual([]);
  });

  test.each([
    { ...crossSite, synchronous_cross_site: 'any' },
    { ...crossSite, synchronous_mode: false },
    { standby_cluster: { host: 'far', application_name: '' } },
    { standby_cluster: { application_name: 'west' } },
    { postgresql: { rewind: ['progress'] } },
    { postgresql: { pg_hosts_standby_leader: [] } },
  ])('%j promises nothing, and is only named as unused', (document) => {
    expect(decode(document, 'manage')).toMatchObject({ problems: [{ code: 'config_unused' }], isHarmless: true });
  });
});
