import { type RestartAdvice, restartAdviceNow } from '../../agent/plan/restart-advice.ts';
import { listed } from '../../base/listed.ts';
import { configIn, documentOf, isPausedIn } from '../../cluster/config.ts';
import { outlookOf } from '../../cluster/outlook.ts';
import { isHarmless } from '../../cluster/slot-outlook.ts';
import type { StandbyOutlook } from '../../cluster/standby-outlook.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { html, type Html, type Part } from './html.ts';
import { currentKeys, type Seen } from './seen.ts';

/** An action that an operator can start here: the page's script sends the values of the form. */
interface Action {
  /** Names the form to the script, which knows what to send. */
  readonly name: 'switchover' | 'restart' | 'reinitialize' | 'pause' | 'resume' | 'declare' | 'forget';
  readonly label: string;
  /** What the action does, and what it costs. */
  readonly about: string;
  readonly fields: Part;
}

/** What can be done from this page now. */
export function actionsIn({ self, consul, access }: Seen): readonly Action[] {
  const keys = currentKeys({ consul });
  // All actions write to Consul, except a restart, which could cost the cluster its primary without Consul.
  if (keys === null || access === null) return [];
  const slots = slotActions(keys);
  return access.hasCommands ? [...commands(self.name, keys, restartAdviceNow(consul, self.name)), ...slots] : slots;
}

function commands(self: string, keys: ClusterKeys, { may, why }: RestartAdvice): readonly Action[] {
  const cost = why === null ? '' : ` Warning: ${why}.`;
  const leader = leaderName(keys);
  const isPaused = isPausedIn(keys);
  const { standbys } = outlookOf(keys);
  return [
    ...(leader === null || standbys.length === 0
      ? []
      : [
          {
            ...{
              name: 'switchover' as const,
              label: 'Switch over…',
              fields: candidateFields(leader, standbys, isPaused),
            },
            about: `${leader} is stopped, and a standby is promoted once it has received all WAL. Writes are interrupted briefly.`,
          },
        ]),
    ...(may === 'no'
      ? []
      : [
          {
            ...{ name: 'restart' as const, label: `Restart ${self}…`, fields: null },
            about: `PostgreSQL on ${self} is restarted, which disconnects its clients.${cost}`,
          },
        ]),
    ...(leader === self || may === 'no'
      ? []
      : [
          {
            ...{ name: 'reinitialize' as const, label: `Reinitialize ${self}…`, fields: null },
            about: `The data directory of ${self} is deleted and cloned from another member. This takes as long as a base backup.${cost}`,
          },
        ]),
    isPaused
      ? {
          name: 'resume',
          label: 'Resume…',
          fields: null,
          about: 'slotkeeper manages the cluster again, including automatic failover.',
        }
      : {
          ...{ name: 'pause', label: 'Pause…', fields: null },
          about: 'Until you resume, there is no automatic failover, and no server is started or stopped.',
        },
  ];
}

function candidateFields(leader: string, standbys: readonly StandbyOutlook[], isPaused: boolean): Html {
  const best = html`<label><input type="radio" name="candidate" value="" checked /> the best candidate</label>`;
  return html`<input type="hidden" name="leader" value="${leader}" />
    <fieldset>
      <legend>New leader</legend>
      ${isPaused ? null : best}
      ${standbys.map(
        ({ member, unfit, slots }) =>
          html`<label
            ><input type="radio" name="candidate" value="${member}" required /> ${member}
            <small>${unfit === null ? costOf(slots) : sentenceOf(unfit)}</small></label
          >`,
      )}
    </fieldset>
    ${
      standbys.some(({ slots }) => !slots.every(isHarmless))
        ? html`<label
            ><input type="checkbox" name="force" value="true" /> Switch over even if a slot would be lost</label
          >`
        : null
    }`;
}

function costOf(slots: StandbyOutlook['slots']): string {
  const lost = slots.filter((slot) => !isHarmless(slot)).map(({ slot }) => slot);
  return lost.length === 0 ? 'all slots survive' : `would lose ${listed(lost, 'and', 5)}`;
}

function slotActions(keys: ClusterKeys): readonly Action[] {
  // A slot that has a key of its own is removed by deleting that key.
  const declared = [...(documentOf(configIn(keys))?.slots.keys() ?? [])];
  const declare: Action = {
    ...{ name: 'declare', label: 'Declare a slot…' },
    about:
      'The slot is created on the primary and copied to every standby. On PostgreSQL 15 and older, this restarts each standby once.',
    fields: html`<label
        >Name <input name="slot" required pattern="[a-z0-9_]{1,63}" title="a to z, 0 to 9 and _"
      /></label>
      <label>Database <input name="database" required /></label>
      <label>Output plugin <input name="plugin" required value="pgoutput" /></label>
      <label
        >Publications <input name="publications" />
        <small>For pgoutput, separated by commas. The slot is created once they exist.</small></label
      >`,
  };
  const forget: Action = {
    ...{ name: 'forget', label: 'Remove a slot…' },
    about:
      'If slotkeeper created the slot, it is dropped on all members. Its consumer cannot resume from its last position.',
    fields: html`<label
      >Slot
      <select name="slot" required>
        ${declared.map((slot) => html`<option>${slot}</option>`)}
      </select></label
    >`,
  };
  return declared.length === 0 ? [declare] : [declare, forget];
}

export function actionsSection(seen: Seen): Html {
  const { access, self } = seen;
  if (access === null)
    return html`<p class="quiet">
      This page is read-only because <code>restapi.authentication</code> is not set in the configuration file of
      ${self.name}.
    </p>`;
  const actions = actionsIn(seen);
  const { may, why } = restartAdviceNow(seen.consul, self.name);
  // Says why the button is missing.
  const missing = access.hasCommands && may === 'no' ? `Do not restart ${self.name} now: ${why ?? ''}.` : null;
  if (actions.length === 0)
    return html`<p class="quiet">No actions are available while the state of the cluster is unknown.</p>`;
  return html`<p class="actions">
      ${actions.map(({ name, label }) => html`<button type="button" data-opens="do-${name}">${label}</button>`)}
    </p>
    ${missing === null ? null : html`<p class="quiet">${missing}</p>`}
    ${actions.map((action) => dialogOf(action, seen, access))}`;
}

function dialogOf({ name, label, about, fields }: Action, { self }: Seen, access: NonNullable<Seen['access']>): Html {
  // A client with a certificate has authenticated already.
  const login = html`<label>User <input name="username" required autocomplete="username" /></label>
    <label>Password <input name="password" type="password" required autocomplete="current-password" /></label>`;
  const title = label.replace('…', '');
  return html`<dialog class="card" id="do-${name}" aria-labelledby="do-${name}-title">
    <form
      data-action="${name}"
      data-member="${encodeURIComponent(self.name)}"
      data-certificate="${access.needsCertificate ? 'yes' : 'no'}"
    >
      <h3 id="do-${name}-title">${title}</h3>
      <p>${about}</p>
      ${fields} ${access.needsPassword ? login : null}
      <label
        >Type <strong>${self.scope}</strong> to confirm
        <input
          name="confirmation"
          required
          autocomplete="off"
          pattern="${exactly(self.scope)}"
          title="the cluster's name"
      /></label>
      <p class="actions">
        <button type="submit">${title}</button> <button type="button" class="cancel">Cancel</button>
      </p>
      <output></output>
    </form>
  </dialog>`;
}

/** A pattern that matches only this text. */
function exactly(text: string): string {
  return text.replaceAll(/[\\^$.*+?()[\]{}|/]/g, '\\$&');
}
