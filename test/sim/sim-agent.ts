import { Subject, type Subscription } from 'rxjs';
import type { AgentPorts, AgentSettings } from '../../src/agent/agent-ports.ts';
import { agent, type LearntTurn } from '../../src/agent/agent.ts';
import { decodeDynamicConfig } from '../../src/config/dynamic.ts';
import { type ScopeKeys, scopeKeys } from '../../src/consul/keys.ts';
import type { Tags } from '../../src/domain/config.ts';
import type { Ha } from '../../src/domain/ha.ts';
import type { Leaving } from '../../src/domain/lead.ts';
import { tagsFrom } from '../../src/domain/tags.ts';

export const simKeys = scopeKeys('service', 'sim');
const keysBesidePatroni = scopeKeys('service', 'sim', 'beside_patroni');

export function keysFor(ha: Ha): ScopeKeys {
  return ha === 'beside' ? keysBesidePatroni : simKeys;
}

/** One run of an agent's process. */
export interface AgentRun {
  readonly name: string;
  readonly life: { alive: boolean };
  readonly startedAtMs: number;
  /** What it last planned. */
  turn: LearntTurn | null;
  /** Asks it to stop in an orderly way. */
  readonly stop: () => void;
  /** Ends it as SIGKILL does: nothing more is sent, nothing that is under way is heard of. */
  readonly kill: () => void;
}

export function agentSettings(name: string, tags: Partial<Tags>): AgentSettings {
  return {
    self: {
      scope: 'sim',
      prefix: simKeys.prefix,
      name,
      connUrl: `postgres://${name}:5432/postgres`,
      apiUrl: `http://${name}:8008/patroni`,
      site: null,
      tags: tagsFrom(tags),
      agentVersion: '0.0.0',
      registerService: true,
      ha: 'observe',
      managed: null,
    },
    keys: simKeys,
    service: {
      monitoring: { id: `sim-slots/${name}`, name: 'sim-slots' },
      id: `sim/${name}`,
      name: 'sim',
      tags: [],
      address: name,
      port: 5432,
      restUrl: `http://${name}:8008`,
      checkIntervalSeconds: 10,
      tlsSkipVerify: false,
      tlsServerName: null,
    },
    decodeConfig: (raw, lastGood) => decodeDynamicConfig(raw, null, lastGood),
    sessionChecks: [],
    sessionNode: null,
  };
}

/** Runs the real agent on the simulator's ports. `onTurn` keeps each turn, `onBug` an error of the agent's stream. */
export function runAgent(
  settings: AgentSettings,
  life: { alive: boolean },
  ports: AgentPorts,
  startedAtMs: number,
  onTurn: (run: AgentRun, turn: LearntTurn) => void,
  onBug: (error: unknown) => void,
): AgentRun {
  const stop$ = new Subject<Leaving>();
  const holder: { subscription: Subscription | null } = { subscription: null };
  const run: AgentRun = {
    name: settings.self.name,
    life,
    startedAtMs,
    turn: null,
    stop: () => {
      stop$.next('in_order');
    },
    kill: () => {
      life.alive = false;
      holder.subscription?.unsubscribe();
    },
  };
  holder.subscription = agent(settings, ports, stop$).subscribe({
    next: (turn) => {
      onTurn(run, turn);
    },
    error: onBug,
    complete: () => {
      life.alive = false;
    },
  });
  return run;
}
