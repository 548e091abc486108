import { execFile } from 'node:child_process';
import { describeError } from '../../base/errors.ts';
import { equal } from '../../base/equal.ts';
import { notifyLines, type ServiceManagerState } from './service-status.ts';

/** The program that has started the agent and waits until it is ready: systemd, with `Type=notify`. */
export interface ServiceManager {
  /** Never throws and never waits. A newer state replaces one that was not sent yet. */
  tell(change: Partial<ServiceManagerState>): void;
}

/** systemd-notify waits until the manager has read the message, and gives up by itself before this. */
const sendingMs = 10_000;

/**
 * Tells the service manager that listens on `socket` (`NOTIFY_SOCKET`; undefined = there is none). Node has no Unix
 * datagram sockets, so systemd's own program sends the message, and the unit needs `NotifyAccess=all`. `onTrouble` is
 * called once with the reason if nothing can be sent.
 */
export function serviceManager(socket: string | undefined, onTrouble: (why: string) => void): ServiceManager {
  if (socket === undefined || socket === '') return { tell: () => undefined };
  let state: ServiceManagerState = { phase: 'starting', status: null };
  let sent = state;
  let isSending = false;
  let hasTrouble = false;
  const env = { PATH: process.env['PATH'], NOTIFY_SOCKET: socket };
  const send = (): void => {
    if (isSending || equal(state, sent)) return;
    isSending = true;
    sent = state;
    execFile('systemd-notify', notifyLines(state), { env, timeout: sendingMs }, (error) => {
      isSending = false;
      if (error !== null && !hasTrouble) onTrouble(describeError(error));
      hasTrouble = error !== null;
      send();
    });
  };
  return {
    tell: (change) => {
      if (state.phase === 'stopping') return;
      state = { ...state, ...change };
      send();
    },
  };
}
