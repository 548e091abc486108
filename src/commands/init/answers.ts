import { shell } from '../../base/command.ts';
import { sqlIdentifier } from '../../base/quote.ts';
import { titled } from '../../base/titled.ts';
import { formatAddress, parseAddress, type HostPort } from '../../config/address.ts';
import type { AgentConfig } from '../../config/agent.ts';
import type { Ha } from '../../domain/config.ts';
import { mistakeIn } from '../../config/check-setting.ts';
import type { ConsulConfig } from '../../config/sections/consul.ts';
import { parseUrl, restAddressOf } from '../../domain/url.ts';
import { majorOf } from '../../domain/version.ts';
import { unitOf } from '../../postgres/control/server-unit.ts';
import { UsageError } from '../failure.ts';
import type { Ask, Terminal } from '../terminal/terminal.ts';
import type { Answers } from './config-file.ts';
import { isTaken, type Found, type FoundServer } from './found.ts';
import { freePort, passfileOf } from './host.ts';
import { knownPassword, type LoginResult, logsIn, type ServerOptions } from './server.ts';
import { byAutoctl, byUnit, mayStart } from './server-commands.ts';
import { isLocal, haBeside, suggestedHost, suggestedName, suggestedScope } from './suggestions.ts';

/** The values from the command line; null = not given. */
export interface InitOptions extends ServerOptions {
  readonly configFile: string;
  readonly scope: string | null;
  readonly name: string | null;
  /** host or host:port. */
  readonly connectAddress: string | null;
  readonly ha: string | null;
  readonly consul: string | null;
  /** `-` = the token is read from standard input. */
  readonly tokenFile: string | null;
  /** Ask nothing. */
  readonly yes: boolean;
  /** Write over a file that is there. */
  readonly force: boolean;
}

interface Question {
  /** The option, and the setting of the file whose rules the answer has to keep. */
  readonly option: string;
  readonly setting: string;
  readonly words: string;
  /** Null = there is none. */
  readonly suggestion: string | null;
  /** Why an answer is wrong that the setting itself would allow; null = it is not wrong. */
  readonly objection?: (answer: string) => string | null;
}

/**
 * Takes the answers from the options, or else from `previous`, the file that is replaced, or from what was found. Without `--yes`, a
 * person confirms them. `withScope` adds the keys of a cluster that no listing has shown.
 */
export async function answersFor(
  explored: { readonly found: Found; readonly withScope: (scope: string) => Promise<Found> },
  consul: ConsulConfig,
  options: InitOptions,
  previous: AgentConfig | null,
  terminal: Terminal,
): Promise<{ readonly answers: Answers; readonly notes: readonly string[] }> {
  const ask = options.yes ? undefined : terminal.ask;
  const answer = async (question: Question, given: string | null): Promise<string> => {
    const wrongWith = (text: string): string | null => {
      const allowed = mistakeIn(question.setting, text);
      return allowed === null ? (question.objection?.(text) ?? null) : `"${text}" is not allowed here: ${allowed}`;
    };
    const known = given ?? (ask === undefined ? question.suggestion : null);
    if (known !== null) {
      const why = wrongWith(known);
      if (why === null) return known;
      throw new UsageError(`${question.option}: ${why}`);
    }
    if (ask === undefined)
      throw new UsageError(`could not detect ${question.words}; specify it with ${question.option}`);
    for (;;) {
      const { words, suggestion } = question;
      const hint = suggestion === null ? ', the same on all its hosts' : ` [${suggestion}]`;
      const typed = (await ask(`${titled(words)}${hint}: `)).trim();
      const text = typed === '' ? (suggestion ?? '') : typed;
      const why = wrongWith(text);
      if (why === null) return text;
      terminal.err(`  ${why}`);
    }
  };

  const { says } = explored.found.server;
  const scope = await answer(
    {
      ...{
        option: '--scope',
        setting: 'scope',
        words: 'the name of the cluster',
        suggestion: previous?.scope ?? suggestedScope(explored.found),
      },
      objection: (name) =>
        isTaken(name, explored.found) ? `${name} is the name of another cluster in Consul, with different data` : null,
    },
    options.scope,
  );
  const found = await explored.withScope(scope);
  const nameWords = { option: '--name', setting: 'name', words: "this member's name" };
  const name = await answer({ ...nameWords, suggestion: suggestedName(found, scope, previous?.name) }, options.name);
  const hostWords = { option: '--connect-address', words: 'the address at which other hosts reach this one' };
  const address = addressFrom(
    await answer(
      {
        ...hostWords,
        setting: 'postgresql.connect_address',
        suggestion: keptAddress(found, previous) ?? suggestedHost(found),
      },
      options.connectAddress,
    ),
    says.port,
  );
  const haWords = {
    option: '--ha',
    setting: 'ha',
    words: 'whether slotkeeper promotes (manage) or another tool does (observe)',
  };
  const keptHa = previous === null || previous.ha === 'observe' ? null : previous.ha;
  const wanted =
    options.ha === null && says.manager !== null
      ? keptHa
      : await answer({ ...haWords, suggestion: keptHa ?? 'observe', objection: haMistake }, options.ha);
  const ha = haBeside(says.manager, wanted as Ha | null);
  const login = await loginElsewhere(withKeptPassword(found.server, previous), address, ha, terminal, ask);
  const keptPassfile = previous?.postgresql.credentials.passfile ?? null;
  const restPort = previous?.restapi.listen.port ?? portOfRunningAgent(found, scope, name) ?? (await freePort(8008));
  const isSameHost = previous?.postgresql.connectAddress.host === address.host;
  const unit = ha === 'manage' ? null : await unitOf(says.dataDir);
  const isStartable = unit !== null && (await mayStart(unit, found.server.account));
  const isAutoctl = ha !== 'manage' && says.manager === 'pg_auto_failover';
  const commands = isAutoctl ? byAutoctl(says.dataDir, found.server.binDir) : isStartable ? byUnit(unit) : null;
  return {
    answers: {
      scope,
      name,
      ha,
      isHaExplicit: options.ha !== null || previous?.patroni.ha === 'observe',
      host: address.host,
      port: address.port,
      restPort,
      ...(isSameHost ? { restAddresses: previous.restapi } : {}),
      consul,
      server: found.server,
      password: login.password,
      passfile: login.passfile ?? keptPassfile,
      commands,
    },
    notes: [
      ...(isLocal(address.host) ? [notReachable] : []),
      ...(login.isMissing && keptPassfile === null ? [noPassword] : []),
      ...(login.isUntested === true ? [untestedPassword] : []),
      ...(unit !== null && !isStartable ? [noRule(unit)] : []),
    ],
  };
}

/** The previous connect_address; null = there is none, or it was local only because the server listened nowhere else. */
function keptAddress({ server }: Found, previous: AgentConfig | null): string | null {
  if (previous === null) return null;
  const { connectAddress, listen } = previous.postgresql;
  const listened = server.says.listenAddresses.split(',').map((host) => host.trim());
  if (isLocal(connectAddress.host) && listen.hosts.every(isLocal) && !listened.every(isLocal)) return null;
  return formatAddress(
    connectAddress.port === listen.port ? { ...connectAddress, port: server.says.port } : connectAddress,
  );
}

function withKeptPassword(server: FoundServer, previous: AgentConfig | null): FoundServer {
  const credentials = previous?.postgresql.credentials;
  return {
    ...server,
    password: server.password ?? (credentials?.user === server.username ? credentials.password : null),
  };
}

/** For an agent whose file is gone or has errors; null = none runs for this server. */
function portOfRunningAgent(found: Found, scope: string, name: string): number | null {
  const member = found.clusters.get(scope)?.members.get(name)?.value;
  if (member?.extras == null || parseUrl(member.connUrl ?? '')?.port !== found.server.says.port) return null;
  return restAddressOf(member.apiUrl ?? '')?.port ?? null;
}

function addressFrom(text: string, port: number): HostPort {
  return parseAddress(text, port) ?? { host: text, port };
}

function haMistake(text: string): string | null {
  return ['observe', 'manage', 'beside'].includes(text) ? null : `"${text}" is neither observe nor manage nor beside`;
}

interface Login {
  readonly password: string | null;
  readonly passfile: string | null;
  /** Other members will ask for a password, and there is none. */
  readonly isMissing: boolean;
  /** The server has neither accepted nor refused the password. */
  readonly isUntested?: boolean;
}

/** From this version on, the agent needs no connection to the primary to bring slots onto a standby. */
const firstWithTemplates = 16;

/** How the agent logs in on other members, if it has to. Tested with this server, over the address that other hosts use. */
async function loginElsewhere(
  server: FoundServer,
  address: HostPort,
  ha: Ha,
  terminal: Terminal,
  ask: Ask | undefined,
): Promise<Login> {
  const { username, password } = server;
  const isNeeded = ha === 'manage' || majorOf(server.says.versionNum) < firstWithTemplates;
  const known = knownPassword(terminal);
  // Even then, a slot that cannot be copied from a template needs a login on the primary.
  if (!isNeeded && known === null) return { password, passfile: null, isMissing: false };
  const tryWith = (word: string | null): Promise<LoginResult> =>
    logsIn(address, { username, password: word }, terminal.stop);
  const kept = (word: string | null, result: LoginResult): Login => ({
    password: word,
    passfile: null,
    isMissing: result === 'wrong' || (word === null && result === 'barred'),
    isUntested: word !== null && (result === 'barred' || result === 'unreachable'),
  });
  const first = await tryWith(password);
  const present = kept(password, first);
  if (first === 'accepted') return present;
  const passfile = await passfileOf(server, address);
  if (passfile !== null) return { ...present, passfile, isMissing: false };
  const second = known === null ? 'wrong' : await tryWith(known);
  if (second !== 'wrong') return kept(known, second);
  if (!isNeeded) return { ...present, isMissing: false };
  if (ask === undefined || first === 'unreachable') return present;
  terminal.out(`The agent also connects to the other members, which require the password of ${username}.`);
  terminal.out(
    `If the role has no password yet, set one on the primary: ${shell`psql -c ${`\\password ${sqlIdentifier(username)}`}`.text}`,
  );
  for (;;) {
    const typed = await ask(
      `Password (empty: ${present.isMissing ? 'none for now' : 'keep the present one'}): `,
      'secret',
    );
    if (typed === '') return present;
    const result = await tryWith(typed);
    if (result !== 'wrong') return kept(typed, result);
    terminal.err('  the server does not accept it');
  }
}

const notReachable =
  "the server listens on this host only; for standbys on other hosts, set listen_addresses = '*', restart it, and rerun this command with --force";
const noPassword =
  'other members will require a password from the agent; rerun this command with --force and enter it, or use trust in pg_hba.conf';
const untestedPassword =
  'the password was saved but could not be tested, because the server admits no login from this host over the network; run slotkeeper doctor on another member';
const noRule = (unit: string): string =>
  `the agent may not restart ${unit}, so systemd would lose track of the server when a slot needs a restart; ${unit.startsWith('postgresql') ? 'install polkitd' : 'allow that in a polkit rule'} and rerun this command with --force`;
