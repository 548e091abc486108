import { redactSettings } from '../../base/redact.ts';
import { configIn } from '../../cluster/config.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { parseConfigDocument, type ConfigDocument } from '../../domain/config-document.ts';
import { slotKeysFolder } from '../../domain/slot-key.ts';
import { html, type Html } from './html.ts';

/** A changed setting that takes effect only after a restart. */
export interface Waiting {
  readonly setting: string;
  readonly from: string;
  readonly to: string;
  readonly members: readonly string[];
}

/** What waits for a restart, and on which members. */
export function waitingIn({ members }: ClusterKeys): readonly Waiting[] {
  const found = new Map<string, Waiting>();
  for (const [name, { value }] of members) {
    for (const [setting, { from, to }] of value?.pendingRestartReason ?? []) {
      const key = [setting, from, to].join('\n');
      found.set(key, { setting, from, to, members: [...(found.get(key)?.members ?? []), name] });
    }
  }
  return [...found.values()].sort((a, b) => (a.setting < b.setting ? -1 : 1));
}

/** Every setting that the cluster has, as `slotkeeper edit-config --set` takes it. */
export function settingsOf(
  document: Readonly<Record<string, unknown>>,
  above = '',
): readonly (readonly [string, string])[] {
  return Object.entries(document).flatMap(([name, value]) => {
    if (value === null) return [];
    const path = `${above}${name}`;
    const isGroup = typeof value === 'object' && !Array.isArray(value) && Object.keys(value).length > 0;
    return isGroup
      ? settingsOf(value as Readonly<Record<string, unknown>>, `${path}.`)
      : [[path, typeof value === 'string' ? value : JSON.stringify(value)] as const];
  });
}

export function configurationSection(keys: ClusterKeys | null): Html {
  const waiting = keys === null ? [] : waitingIn(keys);
  const config = configIn(keys);
  const ofKeys = [...(config?.parts?.keyed ?? [])].flatMap(([name, slot]) =>
    slot === null ? [] : [[slotKeysFolder + name, JSON.stringify(slot)] as const],
  );
  const document = redactSettings(parseConfigDocument(keys?.configText ?? null) ?? {}) as ConfigDocument;
  const settings = [...settingsOf(document), ...ofKeys];
  const nothing =
    config === null ? `The settings are not known: ${whyUnknown(keys)}.` : 'All settings have their default values.';
  return html`${waiting.length === 0 ? html`<p class="quiet">No restart is pending.</p>` : waitingTable(waiting)}
  ${
    settings.length === 0
      ? html`<p class="quiet">${nothing}</p>`
      : html`<table class="settings">
          <caption>
            Cluster-wide settings
          </caption>
          ${settings.map(
            ([name, value]) =>
              html`<tr>
                <th scope="row">${name}</th>
                <td>${value}</td>
              </tr>`,
          )}
        </table>`
  }`;
}

function whyUnknown(keys: ClusterKeys | null): string {
  if (keys === null) return 'Consul has not answered yet';
  return keys.config?.problem ?? 'the key config was deleted';
}

function waitingTable(waiting: readonly Waiting[]): Html {
  return html`<table class="settings poor">
    <caption>
      Pending restart
    </caption>
    ${waiting.map(
      ({ setting, from, to, members }) =>
        html`<tr>
          <th scope="row">${setting}</th>
          <td>${from} → <strong>${to}</strong> on ${members.join(', ')}</td>
        </tr>`,
    )}
  </table>`;
}
